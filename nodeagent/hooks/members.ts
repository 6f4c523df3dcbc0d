/**
 * The start hooks for members of a distributed job. `membersHook` must run after the network hook, because
 * the other members wait for this task's address.
 */
import { findMembers } from '../distributed/members.ts';
import type { MpiSettings } from '../distributed/mpi/protocol.ts';
import { isEphemeral } from '../task/task-order.ts';
import { mountProgram } from './fetch.ts';
import type { StartHook } from './hook.ts';

/** How soon the agent checks for the members again if no change of the job's endpoints wakes the task. */
const recheckMs = 5_000;

/** Postpones the start until the node knows all members. */
export const membersHook: StartHook = async (start) => {
  const { node, record, cid } = start;
  const { metadata, spec } = record.task;
  const { distributed, job = '' } = spec;
  if (!distributed) return undefined;
  const { namespace = '' } = metadata;
  const found = findMembers(record.task, node.jobEndpoints?.slicesOfJob(namespace, job) ?? []);
  if ('addresses' in found) {
    start.members = found;
    return undefined;
  }
  // An ephemeral container does not wait, so that users can debug a member that is stuck.
  if (isEphemeral(start.containerRecord)) return undefined;
  node.jobEndpoints?.onNextJobChange({ namespace, job, waiter: cid }, start.wake);
  const message = `waiting for ${found.waitsFor}`;
  return { reason: 'ContainerCreating', message, retryAtMs: start.nowMs() + recheckMs };
};

/** Runs the first container of a job with `launcher: OpenMPI` under nodeagent/distributed/mpi. */
export const launcherHook: StartHook = async (start) => {
  const { node, record, container, members, spec } = start;
  const { distributed, containers, index = 0, hostname = '' } = record.task.spec;
  if (!distributed?.launcher || !members || container.name !== containers[0]?.name) return undefined;
  if (!node.programs)
    return { reason: 'ContainerCannotRun', message: "Gantry's MPI helper is not available on this node" };
  const program = await mountProgram(start, node.programs, 'nodeagent/distributed/mpi/main.js');
  const settings: MpiSettings = {
    ...members,
    index,
    hostname,
    slots: distributed.processesPerMember,
  };
  const command = index === 0 ? (spec.args ?? []) : [];
  spec.args = [...program, index === 0 ? 'leader' : 'worker', JSON.stringify(settings), ...command];
  return undefined;
};
