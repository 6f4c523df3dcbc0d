/** Keeps a task's record of its listening ports and connections up to date. The task's sync loop calls it. */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { readIfExists } from '../cgroup/cgroup-files.ts';
import { taskCgroup } from '../hooks/cgroup.ts';
import { runsContainers } from '../node/node-facts.ts';
import { containerProcesses } from '../runtime/oci/container-processes.ts';
import { runtimeTypeOf } from '../runtime/oci/runtimes/runtime-types.ts';
import { remoteEndsOf, withConnectedServices } from '../stats/connected-services.ts';
import { listeningPortsOf } from '../stats/listening-ports.ts';
import type { TaskContext } from './task-context.ts';
import { isReady, type TaskRecord } from './task-record.ts';

/** How long after a container starts its ports are first checked. It needs time to open them, and starts stay fast. */
const minAgeMs = 5000;
const maxIntervalMs = 60_000;

export class PortCheck {
  readonly #record: TaskRecord;
  readonly #options: TaskContext;
  #dueMs = 0;
  #checkedState = '';

  constructor(record: TaskRecord, options: TaskContext) {
    this.#record = record;
    this.#options = options;
  }

  async sync(): Promise<void> {
    const record = this.#record;
    const { node, clock } = this.#options;
    const { cgroups } = node;
    // The node's kernel does not know the sockets of a task that has its own kernel.
    if (!runsContainers(node) || record.stop || runtimeTypeOf(record.task.spec.runtimeHandler).hasOwnKernel)
      return;
    const running = record.containers.flatMap(({ life }) => (life.state === 'running' ? [life] : []));
    const ageMs = clock.now() - Math.max(...running.map(({ startedAtMs }) => startedAtMs));
    if (running.length === 0 || ageMs < minAgeMs) return this.#store(undefined);
    const state = `${running.map(({ cid }) => cid)} ${record.containers.map(isReady)}`;
    if (state === this.#checkedState && clock.monotonicMs() < this.#dueMs) return;
    this.#checkedState = state;
    this.#dueMs = clock.monotonicMs() + Math.min(maxIntervalMs, ageMs / 10);
    const pids = running.flatMap(({ cid, pid }) => {
      const file = cgroups && join(cgroups.directory(`${taskCgroup(node, record)}/${cid}`), 'cgroup.procs');
      const members = file
        ? readIfExists(file).split('\n').filter(Boolean).map(Number)
        : containerProcesses(pid);
      return members.length > 0 ? [pid, ...members] : [];
    });
    const { hostNetwork = true } = record.task.spec;
    const ports = await listeningPortsOf([...new Set(pids)], { hostNetwork });
    // On the host network, each task would have to search all connections of the node.
    if (hostNetwork || !node.serviceNames || pids[0] === undefined) return this.#store(ports);
    await this.#store(
      ports,
      withConnectedServices(record.connectedServices, await remoteEndsOf(pids[0]), node.serviceNames),
    );
  }

  async #store(
    ports: TaskRecord['listeningPorts'],
    services = this.#record.connectedServices,
  ): Promise<void> {
    const { listeningPorts, connectedServices } = this.#record;
    if (isDeepStrictEqual([ports, services], [listeningPorts, connectedServices])) return;
    this.#record.connectedServices = services;
    this.#record.listeningPorts = ports;
    await this.#options.save();
  }
}
