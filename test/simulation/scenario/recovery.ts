/** The end of a run. The faults stop, users do what the manual leaves to them, and the cluster must converge. */
import { isHalted } from '../../../api/kinds/jobs/release-state.ts';
import { leavingAnnotation } from '../../../api/kinds/nodes/cordon-owner.ts';
import {
  CronJob,
  CronWorkflow,
  Job,
  Node,
  NodeMaintenance,
  VolumeBackupSchedule,
} from '../../../api/kinds/resources.ts';
import { restoringKey } from '../../../api/server/objects/keys.ts';
import { unsettled } from '../checks/convergence.ts';
import { isGoodImage } from '../checks/truth.ts';
import { delay, kernel } from '../kernel/kernel.ts';
import { trace, Violation } from '../kernel/trace.ts';
import type { World } from '../world/world.ts';
import { endFaults, hasFaults } from './faults.ts';
import type { Users } from './users.ts';

/** Longer than the longest timeout that a fault can start, which is that of a drain during a maintenance. */
const convergenceMs = 45 * 60_000;

export async function recover(world: World, users: Users): Promise<void> {
  while (hasFaults(world)) await delay(1000);
  endFaults(world);
  trace.add(() => 'the faults have ended');
  const deadlineMs = kernel.nowMs + convergenceMs;
  // A node pool acts only after a machine has been idle for a minute.
  const neededRounds = () =>
    world.machines.some(({ labels, isGone }) => labels['pool'] && !isGone) ? 10 : 2;
  for (let settledRounds = 0; settledRounds < neededRounds();) {
    await delay(10_000);
    const commands = await duties(world, users);
    for (const command of commands) await users.run('admin', `gantry ${command}`);
    const [first] = [
      ...commands.map((command) => ['command', `"gantry ${command}" has no effect`]),
      ...unsettled(world, users),
    ];
    settledRounds = first ? 0 : settledRounds + 1;
    if (first) trace.add(() => `not converged: ${first[1]}`);
    if (first && kernel.nowMs > deadlineMs) throw new Violation(`convergence ${first[0]}`, first[1]!);
  }
}

/** Replaces or restarts machines, and returns the commands that an administrator has to run now. */
async function duties(world: World, users: Users): Promise<string[]> {
  const { objects } = world;
  if (users.ran(/gantry (drain|remove|restore)/).some(({ process }) => process.isAlive)) return [];
  if ((await objects.store.get(restoringKey)).kv) return ['restore /cluster.backup --yes'];
  const commands: string[] = [];
  const own = world.machines.filter(({ labels }) => !labels['pool']);
  if (own.filter(({ isGone }) => !isGone).length < 3) world.addMachine(`n${own.length + 1}`);
  const maintenances = objects.list(NodeMaintenance);
  for (const machine of world.machines) {
    const node = objects.get(Node, machine.name);
    const isOwn = own.includes(machine);
    if (machine.isGone && node && (isOwn || machine.isDestroyed))
      commands.push(`remove ${machine.name} --keep-volumes --force`);
    // The agent of a removed node registers again when it restarts.
    else if (!node && isOwn && kernel.nowMs - machine.bootedMs > 30_000) machine.powerOff(1000);
    else if (
      node?.spec.unschedulable &&
      !node.metadata.annotations?.[leavingAnnotation] &&
      users.ran(new RegExp(`(drain|cordon|remove) ${machine.name}|delete nodemaintenance`)).length > 0
    )
      commands.push(`uncordon ${machine.name}`);
  }
  for (const { metadata, status } of maintenances)
    if (status.phase === 'Failed') commands.push(`delete nodemaintenance/${metadata.name} --no-wait`);
  for (const { metadata, spec, status } of objects.list(Job))
    if (
      (status.release?.phase === 'Paused' &&
        !isHalted(status.release) &&
        users.ran(/pause=manual/).length > 0) ||
      (spec.update.canary &&
        status.phase === 'Updating' &&
        isGoodImage(spec.template.spec.containers[0]?.image))
    )
      commands.push(`rollout promote job/${metadata.name} -n ${metadata.namespace}`);
  // Schedules would start new work forever.
  for (const { kind, metadata, spec } of [
    ...objects.list(CronJob),
    ...objects.list(CronWorkflow),
    ...objects.list(VolumeBackupSchedule),
  ])
    if (!spec.suspend)
      commands.push(`patch ${kind}/${metadata.name} -n ${metadata.namespace} -p {"spec":{"suspend":true}}`);
  return commands;
}
