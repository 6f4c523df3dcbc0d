/** R13: health, phases and exit codes agree with the true state. */
import { healthOf } from '../../../api/kinds/health/health.ts';
import { relatedIn } from '../../../api/kinds/health/related.ts';
import {
  Application,
  Job,
  Node,
  PersistentVolumeClaim,
  VolumeBackup,
  VolumeMove,
  VolumeRestore,
} from '../../../api/kinds/resources.ts';
import { selectedNodeAnnotation } from '../../../api/kinds/storage/volume-names.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { type Health, isWorking } from '../../../api/meta/health.ts';
import { type KubeObject, keyOf, timestamp } from '../../../api/meta/object-meta.ts';
import { failoverMs } from '../../../api/server/computed/component-statuses.ts';
import { stagingName } from '../../../controllers/storage/backups/restore/decide.ts';
import { violate } from '../kernel/trace.ts';
import type { Command, Users } from '../scenario/users.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { forbidLasting } from './lasting.ts';
import { isLost, nameOf, placeOf, snapshotOf, workloads } from './truth.ts';

/** How long a report may lag. It covers a failover of the controllers followed by the expiry of a node's lease. */
const reportingMs = 120_000;

export function reportedHealth({
  objects,
  leaderRenewedMs,
}: World): (object: KubeObject) => Health | undefined {
  // The API server tells clients the same at `controllersStatusPath`.
  const controllersDownSince =
    Date.now() - leaderRenewedMs > failoverMs ? timestamp(leaderRenewedMs) : undefined;
  const related = { ...relatedIn(objects.all(), Date.now()), controllersDownSince };
  return (object) => healthOf(object, related);
}

function* brokenObjects(world: World): Generator<[KubeObject, string]> {
  const { objects } = world;
  for (const { object, serving, replicas } of workloads(world))
    if (serving.length < (object.kind === 'DaemonSet' ? 1 : replicas))
      yield [object, 'some of its tasks do not serve'];
  for (const application of objects.list(Application))
    if (
      !workloads(world).some(
        ({ object, serving }) => keyOf(object) === keyOf(application) && serving.length > 0,
      )
    )
      yield [application, 'its service does not answer'];
  for (const node of objects.list(Node))
    if (!world.machine(node.metadata.name)?.isReachable) yield [node, 'it is unreachable'];
  for (const claim of objects.list(PersistentVolumeClaim)) {
    if (isLost(world, claim)) yield [claim, 'its data is lost'];
    else if (placeOf(world, claim)?.machine.isReachable === false) yield [claim, 'its node is unreachable'];
  }
  for (const backup of objects.list(VolumeBackup))
    if (!snapshotOf(world, backup) && !backup.metadata.deletionTimestamp)
      yield [backup, 'the target does not hold it'];
}

export function* falseHealth(world: World): Generator<string> {
  const broken = [...brokenObjects(world)];
  if (broken.length === 0) return;
  const healthOfObject = reportedHealth(world);
  for (const [object, truth] of broken) {
    const health = healthOfObject(object);
    if (health && isWorking(health)) yield `${nameOf(object)} is ${health.state} although ${truth}`;
  }
}

/** Returns the volume operations that have begun, each with the machines without which it cannot go on. */
function* operationsUnderway(world: World): Generator<[KubeObject, (Machine | undefined)[]]> {
  const { objects } = world;
  const machineOf = ({ metadata }: KubeObject, claim: string) =>
    placeOf(world, objects.get(PersistentVolumeClaim, `${metadata.namespace}/${claim}`))?.machine;
  for (const backup of objects.list(VolumeBackup))
    if (backup.status.phase !== 'Pending') yield [backup, [machineOf(backup, backup.spec.claimName)]];
  for (const restore of objects.list(VolumeRestore)) {
    const staging = objects.get(
      PersistentVolumeClaim,
      `${restore.metadata.namespace}/${stagingName(restore)}`,
    );
    yield [restore, [world.machine(staging?.metadata.annotations?.[selectedNodeAnnotation])]];
    if (restore.status.phase === 'Switching') yield [restore, [machineOf(restore, restore.spec.claimName)]];
  }
  for (const move of objects.list(VolumeMove))
    if (move.status.phase !== 'Pending' && !move.status.switchTime)
      yield [move, [move.status.sourceNode, move.status.targetNode].map((name) => world.machine(name))];
}

function* falseProgress(world: World): Generator<string> {
  const blocked = [...operationsUnderway(world)].flatMap(([operation, machines]) => {
    const lost = machines.find((machine) => machine && !machine.isReachable);
    return lost ? { operation, node: lost.name } : [];
  });
  if (blocked.length === 0) return;
  const healthOfObject = reportedHealth(world);
  for (const { operation, node } of blocked)
    if (healthOfObject(operation)?.state === 'Progressing')
      yield `${nameOf(operation)} is Progressing although it needs node ${node}, which is unreachable`;
}

export function checkReports(world: World, users: Users): void {
  // Without an API server, users see no health at all.
  const hasServer = () => world.servers.some(({ isReachable }) => isReachable);
  void forbidLasting('R13 health', reportingMs, () => (hasServer() ? falseHealth(world) : []));
  void forbidLasting('R13 progress', reportingMs, () => (hasServer() ? falseProgress(world) : []));
  void forbidLasting('R13 waiting', reportingMs, () =>
    users
      .ran(/gantry (drain|remove)/)
      .filter(
        ({ process, text }) =>
          process.isAlive &&
          conditionOf(world.objects.get(Node, text.split(' ')[2]!)?.status.conditions, 'Ready')?.status ===
            'Unknown',
      )
      .map(({ text }) => `"${text}" waits for a node that is known to be unreachable`),
  );
  world.objects.onChange(Job, ({ before, after }) => {
    if (after?.status.phase !== 'Complete' || !before || before.status.phase === 'Complete') return;
    const succeeded = world.containers.filter(
      ({ task: { metadata, spec }, state }) =>
        metadata.namespace === after.metadata.namespace &&
        spec.job === after.metadata.name &&
        state.status === 'exited' &&
        state.exitCode === 0,
    );
    if (succeeded.length < (after.spec.completions ?? 1))
      violate('R13 completion', `${nameOf(after)} is Complete after ${succeeded.length} successful runs`);
  });
  users.onCommand.push((command) => () => {
    const problem = command.exitCode === 0 && unfulfilled(world, users, command);
    if (problem) violate('R13 exit code', `"${command.text}" exited with 0, but ${problem}`);
  });
}

/** Returns what a successful command has not achieved, unless a concurrent command can have undone it. */
function unfulfilled(world: World, users: Users, command: Command): string | false {
  const { text } = command;
  const awaitsBadImage = /^apply (?!batch|workflow)\S+ image=(crash|unready|missing) .*--wait/.test(text);
  if (awaitsBadImage && users.ran(/--replicas 0/).length === 0) return 'that image cannot run';
  if (users.commands.at(-1) !== command || users.commands.some(({ process }) => process.isAlive))
    return false;
  const [, drained] = /^gantry drain (\S+)/.exec(text) ?? [];
  const left = world.running.find(
    ({ host, task: { metadata } }) =>
      host.name === drained && (metadata.labels?.['app'] ?? 'daemon') !== 'daemon',
  );
  if (left?.host.isReachable) return `${left.name} still runs`;
  const [, claim, node, namespace] = /^gantry volume move (\S+) --to (\S+) -n (\S+)/.exec(text) ?? [];
  const place = placeOf(world, world.objects.get(PersistentVolumeClaim, `${namespace}/${claim}`));
  return place !== undefined && place.machine.name !== node && `the volume is on ${place.machine.name}`;
}
