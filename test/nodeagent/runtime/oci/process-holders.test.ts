import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import {
  ProcessHolders,
  type ProcessHoldersOptions,
} from '../../../../nodeagent/runtime/oci/process-holders.ts';
import type { ContainerSpec } from '../../../../nodeagent/runtime/runtime.ts';
import { scratchPath } from '../../../kit/scratch-path.ts';

it('a holder that starts slowly delays only the containers of its own task', async () => {
  const rootDirectory = scratchPath('gantry-test-holders-');
  onTestFinished(() => rmSync(rootDirectory, { recursive: true }));
  const create = vi.fn(async (_spec: ContainerSpec) => undefined);
  const runtime: ProcessHoldersOptions['runtime'] = {
    create,
    state: async () => ({ status: 'absent' }),
    start: async (cid) => (cid === 'slow-holder' ? new Promise<never>(() => {}) : { pid: 7 }),
    delete: async () => {},
  };
  const holders = new ProcessHolders({ runtime, rootDirectory });
  const ensure = (uid: string, cid: string) => {
    mkdirSync(join(rootDirectory, 'c', cid), { recursive: true });
    return holders.ensure({ cid, cgroupPath: `/tasks/${uid}` } as ContainerSpec);
  };
  void ensure('slow', 'a');
  void ensure('slow', 'b');
  expect(await ensure('fast', 'c')).toEqual({ pid: 7 });
  expect(create.mock.calls.map(([{ cid }]) => cid)).toEqual(['slow-holder', 'fast-holder']);
});
