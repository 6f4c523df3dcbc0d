/** External programs run through execa, which the agent and the CLI load on first use (docs/design/0008). */
import { expect, it } from 'vitest';
import { loadedAtStart } from './source-imports.ts';
import { sourceFiles, textOf } from './source-tree.ts';

/** The files that may import node:child_process, and why. */
const exceptions: Record<string, string> = {
  'cluster/local/rootless/dial.ts': 'execa has no duplex stream on a single descriptor',
  'nodeagent/start-command.ts': 'task start: mounts, CNI plugins and packet filter rules',
  'nodeagent/namespaces.ts': 'task start: holds a new user namespace open',
  'nodeagent/runtime/oci/conmon.ts': 'task start: creates the container',
  'nodeagent/runtime/oci/exec-fifo.ts': 'task start: starts the container',
  'nodeagent/runtime/detached-process.ts': 'task start: starts the task where there is no conmon',
  'nodeagent/runtime/oci/exec-process.ts':
    'its output is read later, and execa discards output that has no reader yet',
  'nodeagent/streams/loopback-dialer.ts': 'receives sockets from its helper, which execa does not support',
  'nodeagent/stats/process-table.ts': 'calls ps synchronously on macOS, so it cannot load execa on first use',
  'api/server/workers/worker-pool.ts':
    'passes listening sockets, and gets a message for every turn of a worker',
  'cluster/local/host-ports/relay.ts': 'passes sockets to its child, which execa cannot do',
  'cluster/host/process-identity.ts': 'calls ps synchronously on macOS, so it cannot load execa on first use',
};

it('only the listed files import node:child_process', () => {
  const importers = sourceFiles.filter((file) => /'(node:)?child_process'/.test(textOf(file)));
  expect(importers.sort()).toEqual(Object.keys(exceptions).sort());
});

it.each(['cli/main.ts', 'nodeagent/main.ts'])('%s does not import execa when it starts', (program) => {
  const importsExeca = (file: string): boolean => /^import (?!type )[^;]*from 'execa'/m.test(textOf(file));
  expect(loadedAtStart(program).filter(importsExeca)).toEqual([]);
});
