// @module-tag ci
/** Tests containers of one task that share a process namespace. */
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Task } from '../../../api/kinds/resources.ts';
import type { Container } from '../../../api/kinds/tasks/task-spec.ts';
import { eventually } from '../../kit/eventually.ts';
import { LocalAgent } from './local-agent.ts';

describe.each(['oci', 'cri'] as const)(
  'containers that share a process namespace, with the driver %s,',
  (driver) => {
    const agent = new LocalAgent(driver);
    beforeAll(() => agent.up());
    afterAll(() => agent.remove());

    const said = (task: Task, container = 'main'): string =>
      readFileSync(agent.logOf(task, container), 'utf8').replaceAll(/^\S+ std(out|err) [FP] /gm, '');

    it.each([
      ['the users of the node', { hostUsers: true }],
      ['the usual users', {}],
    ])('see each other, exit independently, and leave no zombies: with %s', async (_users, spec) => {
      const short = { name: 'short', command: ['sleep', '0.5'] } as Container;
      const seen = { name: 'seen', command: ['sleep', '4321'] } as Container;
      const orphan = '(sleep 0.1 & exec true) & exec true';
      const patient = 'until [ -e /tmp/go ]; do sleep 0.1; done; ps -o stat,args; echo end';
      await agent.create(
        'shared',
        { command: ['sh', '-c', `sh -c '${orphan}'; ${patient}`] },
        { ...spec, shareProcessNamespace: true, restartPolicy: 'Never', containers: [short, seen] },
      );
      const task = await agent.until('shared', 'the short one has ended', ({ status }) =>
        Boolean(status.containerStatuses?.find(({ name }) => name === 'short')?.state.terminated),
      );
      const states = task.status.containerStatuses?.map(({ name, state }) => [name, Object.keys(state)[0]]);
      expect(states).toEqual([
        ['main', 'running'],
        ['short', 'terminated'],
        ['seen', 'running'],
      ]);
      writeFileSync(agent.inside(task, '/tmp/go'), '');
      const text = await eventually('it has looked', () => said(task).includes('end\n') && said(task));
      expect(text).toMatch(/sleep 4321/);
      expect(text).not.toMatch(/^Z/m);
      await agent.delete('shared');
    });
  },
);
