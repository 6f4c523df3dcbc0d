/**
 * `gantry plan resize`: lists the jobs that request more or less than they need, and the capacity that
 * resizing them would free.
 */
import { sizingPolicy } from '../../api/kinds/autoscaling/apply-recommendation.ts';
import { Job, Node } from '../../api/kinds/resources.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import {
  addAmounts,
  formatAmount,
  formatMebibytes,
  type ResourceAmounts,
  resourceAmounts,
  resourceList,
} from '../../api/meta/quantity.ts';
import { age } from '../../lib/terminal/age.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { checkName } from '../../operations/objects/target.ts';
import type { CommandContext } from '../command.ts';
import type { Session } from '../session.ts';
import {
  hasActiveTasks,
  isMeasured,
  type ResizeGain,
  resizeGains,
  scaledBy,
  totalOf,
  workloadName,
} from './resize-gains.ts';

export interface PlanResizeOptions {
  names: readonly string[];
  allNamespaces: boolean;
  json: boolean;
}

export async function planResize(context: CommandContext, options: PlanResizeOptions): Promise<number> {
  const session = await context.session();
  const jobs = await chosenJobs(session, options);
  const { items: nodes } = await session.client.list(Node);
  const cell: ResourceAmounts = {};
  for (const { status } of nodes) addAmounts(cell, resourceAmounts(status.allocatable));
  const gains = resizeGains(jobs, cell);
  const unmeasured = jobs.filter((job) => hasActiveTasks(job) && !isMeasured(job));
  const nowMs = context.clock.now();
  const text = options.json
    ? `${JSON.stringify(asJson(gains, { cell, unmeasured }), null, 2)}\n`
    : tableOf(gains, { ...options, nowMs }) + summaryOf({ gains, cell, jobs, unmeasured });
  context.io.out(text);
  return 0;
}

/**
 * Returns the Jobs that the given names refer to. A name may be that of a Job, or that of the workload that
 * owns the Job. Returns all Jobs if no names are given. Throws ApiError NotFound for an unknown name.
 */
async function chosenJobs(session: Session, { names, allNamespaces }: PlanResizeOptions): Promise<Job[]> {
  const { client, discovery, namespace } = session;
  const { items } = await client.list(Job, allNamespaces ? {} : { namespace });
  if (names.length === 0) return items;
  const chosen = new Set<Job>();
  for (const text of names) {
    const [type, name] = text.includes('/') ? text.split('/', 2) : [undefined, text];
    checkName(name ?? '');
    const kind = type === undefined ? undefined : (await discovery.one(type)).kind.toLowerCase();
    const found = items.filter((job) => {
      const isOwn = job.metadata.name === name && (kind === undefined || kind === 'job');
      return isOwn || workloadName(job) === `${kind ?? 'job'}/${name}`;
    });
    if (found.length === 0)
      throw new ApiError('NotFound', `job ${JSON.stringify(text)} not found in this namespace`);
    for (const job of found) chosen.add(job);
  }
  return [...chosen];
}

function tableOf(
  gains: readonly ResizeGain[],
  { allNamespaces, nowMs }: PlanResizeOptions & { nowMs: number },
): string {
  if (gains.length === 0) return '';
  const header = ['NAME', 'TASKS', 'CPU', 'MEMORY', 'FREES', 'MODE', 'WATCHED'];
  const rows = gains.map(({ job, name, tasks, requests, target, frees }) => {
    const { since, enoughSince } = job.status.recommendation ?? {};
    const change = (resource: string): string =>
      `${amountText(resource, requests[resource])} → ${amountText(resource, target[resource])}`;
    return [
      ...(allNamespaces ? [job.metadata.namespace ?? ''] : []),
      name,
      String(tasks),
      change('cpu'),
      change('memory'),
      freedText(frees),
      sizingPolicy(job)?.mode ?? 'Recommend',
      `${age(since, nowMs)}${enoughSince ? '' : ', too short'}`,
    ];
  });
  return formatTable([allNamespaces ? ['NAMESPACE', ...header] : header, ...rows]);
}

interface Findings {
  gains: readonly ResizeGain[];
  cell: ResourceAmounts;
  jobs: readonly Job[];
  unmeasured: readonly Job[];
}

function summaryOf({ gains, cell, jobs, unmeasured }: Findings): string {
  const fitting = jobs.filter((job) => hasActiveTasks(job) && isMeasured(job)).length - gains.length;
  const lines = [
    ...(gains.length > 0 ? [`\nIn total, resizing ${totalText(totalOf(gains), cell)}.`] : []),
    ...jobs
      .filter((job) => hasActiveTasks(job) && scaledBy(job).length > 0)
      .map(
        (job) =>
          `${workloadName(job)} keeps its ${scaledBy(job).join(' and ')} requests, which its horizontal autoscaling is based on.`,
      ),
    ...(fitting > 0 ? [`${counted(fitting)} the right size.`] : []),
    ...(unmeasured.length > 0 ? [`No usage data yet for ${unmeasured.map(workloadName).join(', ')}.`] : []),
  ];
  return lines.length === 0 ? 'No jobs with tasks found.\n' : `${lines.join('\n')}\n`;
}

/**
 * Formats the total, such as `frees 1180m of cpu (12% of the cluster) and takes 32Mi of memory (0% of the
 * cluster)`.
 */
function totalText(total: ResourceAmounts, cell: ResourceAmounts): string {
  const verbOf = (name: string): string => ((total[name] ?? 0) < 0 ? 'takes' : 'frees');
  const [cpu, memory] = ['cpu', 'memory'].map((name) => {
    const amount = Math.abs(total[name] ?? 0);
    const share = cell[name] ? ` (${Math.round((100 * amount) / cell[name])}% of the cluster)` : '';
    return `${amountText(name, amount)} of ${name}${share}`;
  });
  const then = verbOf('cpu') === verbOf('memory') ? '' : `${verbOf('memory')} `;
  return `${verbOf('cpu')} ${cpu} and ${then}${memory}`;
}

const counted = (count: number): string => (count === 1 ? '1 job has' : `${count} jobs have`);

function freedText(frees: ResourceAmounts): string {
  return `${amountText('cpu', frees['cpu'])}, ${amountText('memory', frees['memory'])}`;
}

/** Formats a signed resource amount, such as `-250m` or `640Mi`. */
function amountText(resource: string, amount = 0): string {
  if (resource === 'memory') return amount < 0 ? `-${formatMebibytes(-amount)}` : formatMebibytes(amount);
  return formatAmount(resource, amount);
}

function asJson(gains: readonly ResizeGain[], { cell, unmeasured }: Pick<Findings, 'cell' | 'unmeasured'>) {
  const { cpu = 0, memory = 0 } = cell;
  return {
    jobs: gains.map(({ job, name, tasks, requests, target, frees, share }) => ({
      namespace: job.metadata.namespace,
      name: job.metadata.name,
      workload: name,
      tasks,
      requests: resourceList(requests),
      target: resourceList(target),
      frees: signed(frees),
      share,
      mode: sizingPolicy(job)?.mode ?? 'Recommend',
      scaledBy: scaledBy(job),
      since: job.status.recommendation?.since,
      enoughSince: job.status.recommendation?.enoughSince,
    })),
    frees: signed(totalOf(gains)),
    cell: resourceList({ cpu, memory }),
    unmeasured: unmeasured.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`),
  };
}

function signed(amounts: ResourceAmounts): Record<string, string> {
  return Object.fromEntries(
    Object.entries(amounts).map(([name, amount]) => [name, formatAmount(name, amount)]),
  );
}
