/** What a cluster without faults must reach: users' objects do what they say, and nothing is left over. */
import { hasEnded } from '../../../api/kinds/backups/backup-names.ts';
import {
  Application,
  EndpointSlice,
  Job,
  Node,
  NodeMaintenance,
  NodePool,
  PersistentVolume,
  PersistentVolumeClaim,
  Service,
  Task,
  VolumeBackup,
  VolumeMove,
  VolumeRestore,
  Workflow,
} from '../../../api/kinds/resources.ts';
import { holderOf } from '../../../api/kinds/storage/claim-hold.ts';
import { isMoveFinished } from '../../../api/kinds/storage/move-rules.ts';
import { isDataTask, nodeOfVolume } from '../../../api/kinds/storage/volume-names.ts';
import { isTerminal } from '../../../api/kinds/tasks/task-phase.ts';
import { conditionOf } from '../../../api/meta/conditions.ts';
import { type KubeObject, keyOf } from '../../../api/meta/object-meta.ts';
import type { Users } from '../scenario/users.ts';
import { tenants, type World } from '../world/world.ts';
import { falseHealth, reportedHealth } from './reports.ts';
import { isGoodImage, lacksInput, nameOf, workloads } from './truth.ts';

type Findings = Generator<[topic: string, message: string]>;

export function* unsettled(world: World, users: Users): Findings {
  for (const { process, text } of users.ran(/gantry (drain|remove|restore)/))
    if (process.isAlive) yield ['command', `"${text}" still runs`];
  yield* operations(world);
  yield* nodes(world);
  yield* leftovers(world);
  yield* services(world);
  yield* runs(world);
  yield* applications(world);
  for (const message of falseHealth(world)) yield ['false health', message];
}

function withHealth(world: World, object: KubeObject): string {
  const { state, reason, message } = reportedHealth(world)(object) ?? {};
  return `${nameOf(object)} (${state}, ${reason}: ${message})`;
}

/**
 * A drain must wait for the budget of a job that a bad image or a full queue keeps short of tasks. Returns whether
 * `pattern` finds jobs in the drain's message, and none of them is healthy.
 */
function namesBrokenJobs(world: World, message: string, pattern: RegExp): boolean {
  const jobs = [...message.matchAll(pattern)].map(({ groups = {} }) =>
    world.objects.get(Job, `${groups['namespace']}/${groups['name']}`),
  );
  return jobs.length > 0 && jobs.every((job) => job && reportedHealth(world)(job)?.state !== 'Healthy');
}

function poolAwaitsBrokenJob(world: World, { status }: NodePool): boolean {
  const { reason, message = '' } = conditionOf(status.conditions, 'Released') ?? {};
  const refusal = /(?<namespace>\S+)\/\S+ \(Cannot evict [^)]* budget of job (?<name>\S+):/g;
  return reason === 'TasksStay' && namesBrokenJobs(world, message, refusal);
}

function* operations(world: World): Findings {
  const { objects } = world;
  // A restore cannot find a node while its claim's workload lacks a node pool, and must say so.
  const isBlocked = (operation: KubeObject): boolean => {
    const { state, reason } = reportedHealth(world)(operation) ?? {};
    return (
      state === 'Unavailable' &&
      reason === 'NoNode' &&
      workloads(world).some(
        ({ object }) =>
          object.metadata.namespace === operation.metadata.namespace && lacksInput(world, object),
      )
    );
  };
  const awaitsBrokenJob = (maintenance: NodeMaintenance): boolean => {
    const { reason, message = '' } = reportedHealth(world)(maintenance) ?? {};
    return (
      reason === 'Blocked' &&
      namesBrokenJobs(world, message, /budget \(job (?<namespace>\S+)\/(?<name>\S+)\)/g)
    );
  };
  const open = [
    ...objects.list(VolumeMove).filter((move) => !isMoveFinished(move)),
    ...[...objects.list(VolumeBackup), ...objects.list(VolumeRestore)].filter(
      (one) => !hasEnded(one) && !isBlocked(one),
    ),
    ...objects
      .list(NodeMaintenance)
      .filter((one) => one.status.phase !== 'Complete' && !awaitsBrokenJob(one)),
  ];
  for (const object of open) yield [object.kind, `${withHealth(world, object)} does not end`];
}

function* nodes(world: World): Findings {
  const { objects } = world;
  const healthOf = reportedHealth(world);
  const pooled = objects.list(NodePool).flatMap(({ status }) => status.machines ?? []);
  for (const node of objects.list(Node))
    if (
      healthOf(node)?.state !== 'Healthy' &&
      !pooled.some(({ id, phase }) => id === node.metadata.name && phase === 'Leaving')
    )
      yield ['node', `${withHealth(world, node)} is not in service`];
  for (const { name, labels, isGone } of world.machines) {
    if (!isGone && labels['pool'] && !pooled.some(({ id }) => id === name))
      yield ['machine', `machine ${name} runs, but no pool knows it`];
    if (!isGone && !objects.get(Node, name)) yield ['machine', `machine ${name} runs without a Node`];
  }
}

function* leftovers(world: World): Findings {
  const { objects } = world;
  const all = objects.all();
  const uids = new Set(all.map(({ metadata }) => metadata.uid));
  const volumes = objects.list(PersistentVolume);
  const tasks = objects.list(Task);
  const isHeld = (object: KubeObject): boolean => {
    const { kind, metadata } = object;
    if (kind === NodePool.kind)
      return (
        volumes.some((volume) => world.machine(nodeOfVolume(volume))?.labels['pool']) ||
        poolAwaitsBrokenJob(world, object as NodePool)
      );
    return tasks.some(
      ({ metadata: { namespace }, spec }) =>
        kind === PersistentVolumeClaim.kind &&
        namespace === metadata.namespace &&
        spec.claimPaths?.[metadata.name],
    );
  };
  for (const object of all) {
    const { deletionTimestamp, ownerReferences = [] } = object.metadata;
    if (isHeld(object)) continue;
    if (deletionTimestamp)
      yield [`deleted ${object.kind}`, `${nameOf(object)} is not removed: ${object.metadata.finalizers}`];
    else if (ownerReferences.length > 0 && !ownerReferences.some(({ uid }) => uids.has(uid)))
      yield ['orphan', `${nameOf(object)} outlives its owner`];
  }
  for (const task of tasks)
    if (isDataTask(task) && !isTerminal(task.status.phase))
      yield ['data task', `${withHealth(world, task)} remains`];
  for (const claim of objects.list(PersistentVolumeClaim))
    if (holderOf(claim)) yield ['hold', `${nameOf(claim)} is still held by ${holderOf(claim)}`];
  for (const volume of volumes)
    if (volume.spec.persistentVolumeReclaimPolicy === 'Delete' && !uids.has(volume.spec.claimRef?.uid))
      yield ['volume', `${nameOf(volume)} outlives its claim`];
}

function* services(world: World): Findings {
  const { objects } = world;
  const healthOf = reportedHealth(world);
  for (const { object, image, replicas, containers, serving } of workloads(world)) {
    const { namespace, name } = object.metadata;
    // As in Kubernetes, a StatefulSet does not replace a pod that has never been ready.
    const awaitsDeletion =
      object.kind === 'StatefulSet' &&
      objects
        .list(Task)
        .some(
          (task) =>
            keyOf(task).startsWith(`${keyOf(object)}-`) && !isGoodImage(task.spec.containers[0]?.image),
        );
    const job = objects
      .list(Job)
      .find(
        ({ metadata, spec }) =>
          metadata.namespace === namespace && spec.template.metadata?.labels?.['app'] === name,
      );
    const fallback =
      (job?.spec.update.autoRevert || job?.spec.update.release) &&
      job.status.stableTemplate?.spec.containers[0]?.image;
    if (fallback && isGoodImage(fallback) && !isGoodImage(image) && replicas > 0)
      yield ['rollback', `${withHealth(world, object)} is not rolled back`];
    if (healthOf(object)?.reason === 'NodeLost')
      yield ['stale cause', `${withHealth(world, object)}, but all nodes are up`];
    // The tasks of a job that is older than its namespace's queue wait one by one, as under a full ResourceQuota.
    if (
      objects
        .list(Task)
        .some((task) => keyOf(task).startsWith(`${keyOf(object)}-`) && task.spec.schedulingGates)
    )
      continue;
    // A full queue limits the number of tasks. It holds back an update only if that needs an extra task.
    if (job && conditionOf(job.status.conditions, 'Admitted')?.status === 'False') {
      if (containers.length < replicas && containers.some(({ env }) => env['IMAGE'] !== image))
        yield ['queued update', `${withHealth(world, object)} does not update its admitted tasks`];
      continue;
    }
    if (!isGoodImage(image) || lacksInput(world, object) || awaitsDeletion) continue;
    const current = serving.filter(({ env }) => env['IMAGE'] === image);
    const { state, reason } = healthOf(object) ?? {};
    if (current.length !== replicas || containers.length !== replicas)
      yield [
        'replicas',
        `${withHealth(world, object)} has ${containers.length} containers, of which ${current.length} serve ${image}, instead of ${replicas}`,
      ];
    // A release that was rolled back stays a problem until the next one.
    else if (
      state !== (replicas === 0 ? 'Suspended' : 'Healthy') &&
      !(fallback && (reason === 'ProgressDeadlineExceeded' || job.status.release?.phase === 'RolledBack'))
    )
      yield ['false problem', `${withHealth(world, object)} works`];
    const listed = objects
      .list(EndpointSlice)
      .filter(
        ({ metadata }) =>
          metadata.namespace === namespace && metadata.labels?.['kubernetes.io/service-name'] === name,
      )
      .flatMap(({ endpoints = [] }) =>
        endpoints.flatMap(({ conditions, addresses }) => (conditions?.ready ? addresses : [])),
      );
    const actual = serving.map(({ host, task }) => host.addressOf(task.metadata.uid!));
    if (objects.get(Service, keyOf(object)) && listed.sort().join() !== actual.sort().join())
      yield ['endpoints', `Service ${keyOf(object)} lists [${listed}] instead of [${actual}]`];
  }
}

function* runs(world: World): Findings {
  const jobs = world.objects.list(Job).filter((job) => job.spec.type === 'Batch' && !lacksInput(world, job));
  for (const run of [...jobs, ...world.objects.list(Workflow)])
    if (!['Complete', 'Failed', ...(run.spec.suspend ? ['Suspended'] : [])].includes(run.status.phase ?? ''))
      yield [run.kind, `${withHealth(world, run)} does not end`];
}

function* applications(world: World): Findings {
  for (const tenant of tenants) {
    const application = world.objects.get(Application, `${tenant}/shop`);
    if (!application) continue;
    const { releases = [], previews = [], attempted } = application.status;
    const head = world.branches.get(`${tenant}/main`);
    // A rollback holds until the next commit, so it also passes over a commit that had no release yet.
    const isHeld = head && releases.at(-1)?.restores !== undefined && attempted?.startsWith(head.commit);
    if (
      releases.some(({ phase }) => phase === 'Underway') ||
      (head && !isHeld && !releases.some(({ commit }) => commit === head.commit))
    )
      yield ['release', `${withHealth(world, application)} has not finished with the last commit`];
    if (previews.length > 0 && !world.branches.has(`${tenant}/fix`))
      yield ['preview', `${nameOf(application)} keeps the preview of a deleted branch`];
  }
}
