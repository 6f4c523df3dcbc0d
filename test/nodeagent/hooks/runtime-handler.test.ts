import { rmSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { silentLogger } from '../../../lib/logger.ts';
import { runtimeHandlers } from '../../../nodeagent/flag-values.ts';
import type { Start } from '../../../nodeagent/hooks/hook.ts';
import { runtimeHandlerHook } from '../../../nodeagent/hooks/runtime-handler.ts';
import { findHandlers } from '../../../nodeagent/runtime/oci/handlers.ts';
import { wholeTaskLimits } from '../../../nodeagent/task/limits.ts';
import { record, task } from '../../kit/nodeagent-objects.ts';
import { scratchPath } from '../../kit/scratch-path.ts';

const parse = (flag: string) => runtimeHandlers(flag, 'runtime-handlers');

it.each([
  ['runc=/bin/runc', false, { reason: 'RuntimeHandlerNotFound', isFinal: true }],
  ['runsc=/bin/runsc', true, { message: expect.stringContaining('its own network') }],
])(
  'a gVisor task does not start with the handlers %s and hostNetwork %s',
  async (flag, hostNetwork, refusal) => {
    const start = {
      node: { name: 'n1', runtimeHandlers: parse(flag) },
      record: record(task({ spec: { runtimeClassName: 'gvisor', runtimeHandler: 'runsc', hostNetwork } })),
      container: { image: 'busybox' },
      spec: {},
    };
    expect(await runtimeHandlerHook(start as unknown as Start)).toMatchObject(refusal);
  },
);

it.each(['youki', 'youki=bin/youki', '../x=/bin/x'])('--runtime-handlers refuses %s', (flag) => {
  expect(() => parse(flag)).toThrow(JSON.stringify(flag));
});

it("a node offers no missing program, no other program under gVisor's name, and nothing without the oci driver", async () => {
  const configured = parse(`other=${process.execPath},runsc=/missing,gvisor=${process.execPath}`);
  const search = { configured, hasTaskNetworks: true, logger: silentLogger };
  const found = await findHandlers({ ...search, driver: 'oci' });
  expect(configured.filter((handler) => found.includes(handler))).toMatchObject([{ name: 'other' }]);
  for (const driver of ['cri', 'unconfined'] as const)
    expect(await findHandlers({ ...search, driver })).toEqual([]);
});

it.each(['runsc', 'runsc-hostinet'])(
  'a node does not offer %s if its sandbox crashes, and logs why',
  async (name) => {
    const path = scratchPath('gantry-test-runsc-');
    onTestFinished(() => rmSync(path));
    const script = '[ "$1" = --version ] && exec echo runsc version 20250101; echo panic >&2; exit 137';
    writeFileSync(path, `#!/bin/sh\n${script}`, { mode: 0o700 });
    const logger = { ...silentLogger, warn: vi.fn() };
    const configured = parse(`runsc=${path},runsc-hostinet=${path}`);
    const found = await findHandlers({ configured, driver: 'oci', hasTaskNetworks: true, logger });
    expect(found).not.toContainEqual({ name, path });
    expect(logger.warn).toHaveBeenCalledWith(
      { handler: name },
      expect.stringContaining('(exit code 137): panic'),
    );
  },
);

it("the overhead raises the limits of the task's cgroup, and adds none", () => {
  const containers = [{ name: 'main', resources: { limits: { memory: '1000' } } }];
  const limits = wholeTaskLimits({ containers, overhead: { cpu: '1', memory: '500' } }, 1e9);
  expect(limits).toEqual({ memoryBytes: 1500, cpuShares: 1026, pids: 1024 });
});
