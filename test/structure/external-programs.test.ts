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
  'nodeagent/syscalls/workers.ts': 'task start: mounts, namespaces and the start of the container',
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
  const importers = sourceFiles.filter((file) =>
    /(?<!import type [^;]*)'(node:)?child_process'/.test(textOf(file)),
  );
  expect(importers.sort()).toEqual(Object.keys(exceptions).sort());
});

/** The files that end a program without lib/process-group.ts, and why that leaves no process behind. */
const ownKills: Record<string, string> = {
  'api/server/workers/worker-pool.ts': 'a worker starts no program',
  'cluster/host/process-identity.ts': 'signals recorded processes, which it has not started',
  'cluster/install/recover-quorum.ts': 'etcd starts no program, and must not get SIGKILL',
  'cluster/local/host-ports/relay.ts': 'the relay starts no program',
  'controllers/workflows/workflow/expressions/evaluation-process.ts': 'the evaluator starts no program',
  'nodeagent/distributed/mpi/leader.ts': "forwards the container's signals, and the container ends with it",
  'nodeagent/images/compression.ts': 'a decompressor starts no program',
  'nodeagent/probes/dial.ts': 'the relay starts no program',
  'nodeagent/runtime/oci/attach-command.ts': 'only copies input to a container',
  'nodeagent/runtime/oci/exec-process.ts': "kills the command's whole session in the container",
  'nodeagent/streams/loopback-dialer.ts': 'the helper starts no program',
  'operations/compose/port-probe.ts': 'the timeout is that of a connection',
  'operations/lock/guarded-program.ts': "forwards the user's signals to the program's group",
};

it('a timeout or an abort ends a program through lib/process-group.ts, apart from the listed files', () => {
  const starters = sourceFiles.filter((file) => /'(execa|(node:)?child_process)'/.test(textOf(file)));
  const endsProgram = (file: string): boolean =>
    /\b(cancelSignal|killSignal|timeout: \w)|\.kill\(|\b(spawn|execFile)\([^;]*\bsignal\b/.test(
      textOf(file).replace(/^\s*(\/\/|\/?\*).*$/gm, ''),
    );
  const found = starters.filter((file) => file !== 'lib/process-group.ts' && endsProgram(file));
  expect(found.sort()).toEqual(Object.keys(ownKills).sort());
});

it.each(['cli/main.ts', 'nodeagent/main.ts'])('%s does not import execa when it starts', (program) => {
  const importsExeca = (file: string): boolean => /^import (?!type )[^;]*from 'execa'/m.test(textOf(file));
  expect(loadedAtStart(program).filter(importsExeca)).toEqual([]);
});
