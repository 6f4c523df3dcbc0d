/** Compares failing tasks with replicas that work, and with the tasks that ran when all worked. Pure functions. */
import { templateHashLabel } from '../../../api/kinds/jobs/job-labels.ts';
import type { Task } from '../../../api/kinds/resources.ts';
import { isServing } from '../../../api/kinds/tasks/task-phase.ts';
import { hasTaskResources } from '../../../api/kinds/tasks/task-resources.ts';
import { isProblem } from '../../../api/meta/health.ts';
import { timestamp } from '../../../api/meta/object-meta.ts';
import { someNames } from '../../../lib/name-list.ts';
import { age } from '../../../lib/terminal/age.ts';
import { labelsText } from '../causes/finding.ts';
import { workloadOf } from '../causes/remedies.ts';
import { isSameVersion } from '../causes/tasks.ts';
import { jobOf } from '../dependencies/connections.ts';
import { idOf, referenceTo } from '../diagnosis.ts';
import type { Difference } from '../methods/method.ts';
import type { ObjectGraph } from '../object-graph.ts';
import { logVerdict } from './logs.ts';
import { clockSkewMs, createdMs, type Inquiry, indirectMs, lastStartMs } from './onset.ts';
import type { Histories } from './recent-changes.ts';
import { unreadChanges } from './started-config.ts';
import type { Logs } from './timed-logs.ts';

type Trait = 'revision' | 'image' | 'containers' | 'configuration' | 'resources' | 'node';

/** Describes a task in the respects in which replicas can differ, the most telling first. Unset means not known. */
function traitsOfTask(task: Task, histories: Histories): Record<Trait, string | undefined> {
  const { metadata, spec, status } = task;
  const images = spec.containers.map(({ name, image }) => {
    const { imageID } = status.containerStatuses?.find((each) => each.name === name) ?? {};
    return imageID && `${image} (${/sha256:\w{12}/.exec(imageID)?.[0] ?? imageID})`;
  });
  const amounts = (part: 'requests' | 'limits'): string =>
    [...(hasTaskResources(spec) ? [spec] : []), ...spec.containers]
      .map(({ resources }) => labelsText(resources?.[part] ?? {}) || 'none')
      .join(' and ');
  const unread = unreadChanges(task, histories).map(({ object }) => referenceTo(object));
  const revision = metadata.labels?.[templateHashLabel];
  return {
    revision: revision && `revision ${revision}`,
    image: images.every(Boolean) ? `image ${images.join(' and ')}` : undefined,
    containers: `containers ${spec.containers.map(({ name }) => name).join(', ')}`,
    configuration:
      unread.length > 0 ? `an earlier version of ${unread.join(' and ')}` : 'the current configuration',
    resources: `requests ${amounts('requests')} and limits ${amounts('limits')}`,
    node: spec.nodeName && `node ${spec.nodeName}`,
  };
}

interface Contrast {
  trait: Trait;
  failing: string;
  working: string;
}

/** Returns the traits that all failing tasks share, and no working one has. */
function contrastsOf(failing: readonly Task[], working: readonly Task[], histories: Histories): Contrast[] {
  const [bad = [], good = []] = [failing, working].map((tasks) =>
    tasks.map((each) => traitsOfTask(each, histories)),
  );
  return (Object.entries(bad[0] ?? {}) as [Trait, string | undefined][]).flatMap(([trait, value]) => {
    const others = [...new Set(good.map((each) => each[trait]))];
    const separates =
      bad.every((each) => each[trait] === value) && others.every((each) => each && each !== value);
    return value && separates ? { trait, failing: value, working: someNames(others as string[], 2) } : [];
  });
}

const contrastText = ({ trait, failing, working }: Contrast): string =>
  `${trait === 'node' ? 'on' : 'with'} ${failing} instead of ${working}`;

const namesOf = (tasks: readonly Task[]): string =>
  `${tasks.length > 1 ? 'tasks' : 'task'} ${someNames(
    tasks.map(({ metadata }) => metadata.name),
    3,
  )}`;

/** Compares the replicas of each job in `tasks` of which some fail and some work. */
export function replicaDifferences(tasks: readonly Task[], logs: Logs, inquiry: Inquiry): Difference[] {
  const { failure, histories, graph } = inquiry;
  const hasFault = ({ metadata }: Task): boolean =>
    failure.faults.some(
      ({ at, alsoAt = [], certainty, isRisk }) =>
        certainty === 'Known' &&
        !isRisk &&
        [at, ...alsoAt].some((each) => each.metadata.uid === metadata.uid),
    );
  const isDown = (task: Task): boolean => isProblem(graph.health(task)) || hasFault(task);
  const running = tasks.filter(({ status }) => status.phase === 'Running');
  return [...Map.groupBy(running, (task) => jobOf(task, graph) ?? task).values()].flatMap((replicas) => {
    const verdictOf = (task: Task) => logVerdict(logs.get(task.metadata.uid), graph.nowMs);
    const failing = replicas.filter((task) => isDown(task) || verdictOf(task) === 'Failing');
    // If only logs show the failure, a replica that logs nothing may just have had no requests.
    const works = (task: Task): boolean => failing.some(isDown) || verdictOf(task) === 'Working';
    const working = replicas.filter((task) => !failing.includes(task) && isServing(task) && works(task));
    return failing[0] && working[0] ? splitDifference({ failing, working }, histories, graph) : [];
  });
}

function splitDifference(
  { failing, working }: Record<'failing' | 'working', Task[]>,
  histories: Histories,
  graph: ObjectGraph,
): Difference[] {
  const [bad, good] = [failing[0]!, working[0]!];
  // The history of the workload explains a rollout whose new tasks fail.
  if (!isSameVersion(bad, good) && createdMs(bad) >= createdMs(good)) return [];
  const contrasts = contrastsOf(failing, working, histories);
  const startOf = (task: Task): string => age(timestamp(lastStartMs(task)), graph.nowMs);
  const ages = [bad, good].map((task) => graph.nowMs - lastStartMs(task));
  const isOlder = Math.max(...ages) > 2 * Math.min(...ages) + indirectMs;
  const traits = [
    ...contrasts.map(contrastText),
    ...(isOlder ? [`for ${startOf(bad)} instead of ${startOf(good)}`] : []),
  ];
  const [fails, runs] = failing.length > 1 ? ['fail', 'they run'] : ['fails', 'it runs'];
  const split = `only ${namesOf(failing)} ${fails}, and not ${namesOf(working)}`;
  const fact = traits.length > 0 ? `${split}: ${runs} ${traits.slice(0, 3).join(', and ')}` : split;
  const isBuild = ['revision', 'image', 'containers'].includes(contrasts[0]?.trait ?? '');
  const origin = idOf(workloadOf(bad, graph));
  return [{ tie: isBuild ? 'Corroborated' : 'Possible', origin, fact, isContext: true, suspicion: fact }];
}

/** Finds what differs from the former tasks although the workload's template does not, as when a tag has moved. */
export function successorDifferences(
  tasks: readonly Task[],
  { failure, former, graph }: Inquiry,
): Difference[] {
  const isAtOnset = (task: Task): boolean =>
    createdMs(task) - clockSkewMs <= failure.onsetMs && failure.onsetMs <= lastStartMs(task) + indirectMs;
  return tasks.filter(isAtOnset).flatMap((task): Difference[] => {
    const workload = workloadOf(task, graph);
    const imagesOf = ({ spec }: Task): string => `${spec.containers[0]?.image}`;
    const earlier = former.first.filter(
      (each) => workloadOf(each, graph) === workload && imagesOf(each) === imagesOf(task),
    );
    const contrasts = earlier.length > 0 ? contrastsOf([task], earlier, new Map()) : [];
    const contrast = contrasts.find(({ trait }) => ['image', 'containers', 'node'].includes(trait));
    if (!contrast || (contrast.trait === 'node' && !failure.cause.isSymptom)) return [];
    const isImage = contrast.trait === 'image';
    const fact = isImage
      ? `the tag of ${imagesOf(task)} now refers to another image: task ${task.metadata.name} runs ${contrastText(contrast)}, which worked`
      : `task ${task.metadata.name} runs ${contrastText(contrast)}, as it did when it worked`;
    return [{ tie: isImage ? 'Corroborated' : 'Possible', origin: idOf(workload), fact, suspicion: fact }];
  });
}

/** Says for each job with several tasks in what respects they differ. */
export function replicaLines(tasks: readonly Task[], histories: Histories, graph: ObjectGraph): string[] {
  return [...Map.groupBy(tasks, (task) => workloadOf(task, graph))].flatMap(([workload, replicas]) => {
    const all = replicas.map((task) => traitsOfTask(task, histories));
    const differing = (Object.keys(all[0]!) as Trait[]).filter(
      (trait) => new Set(all.flatMap((each) => each[trait] ?? [])).size > 1,
    );
    const result = differing.length > 0 ? `differ in ${differing.join(', ')}` : 'are alike';
    return replicas.length > 1 ? `${replicas.length} tasks of ${referenceTo(idOf(workload))} ${result}` : [];
  });
}
