/**
 * `gantry plan resize`: lists the jobs that request more or less than they need, and the capacity that
 * resizing them would free.
 */
import { sizingPolicy } from '../../api/kinds/autoscaling/apply-recommendation.ts';
import {
  formatAmount,
  formatAmounts,
  formatMebibytes,
  type ResourceAmounts,
  resourceList,
} from '../../api/meta/quantity.ts';
import { age } from '../../lib/terminal/age.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { type ResizeGain, scaledBy, workloadName } from '../../operations/plan/resize-gains.ts';
import { planResize, type ResizePlan, type ResizeQuery } from '../../operations/plan/resize-plan.ts';
import type { CommandContext } from '../command.ts';

export interface PlanResizeOptions extends ResizeQuery {
  json: boolean;
}

export async function printResizePlan(context: CommandContext, options: PlanResizeOptions): Promise<number> {
  const plan = await planResize(await context.session(), options);
  const nowMs = context.clock.now();
  const text = options.json
    ? `${JSON.stringify(asJson(plan), null, 2)}\n`
    : tableOf(plan.gains, { ...options, nowMs }) + summaryOf(plan);
  context.io.out(text);
  return 0;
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

function summaryOf({ gains, frees, allocatable, rightSized, autoscaled, unmeasured }: ResizePlan): string {
  const lines = [
    ...(gains.length > 0 ? [`\nIn total, resizing ${totalText(frees, allocatable)}.`] : []),
    ...autoscaled.map(
      (job) =>
        `No change is recommended for the ${scaledBy(job).join(' and ')} requests of ${workloadName(job)}, because its horizontal autoscaling is based on them.`,
    ),
    ...(rightSized > 0 ? [`${counted(rightSized)} the right size.`] : []),
    ...(unmeasured.length > 0 ? [`No usage data yet for ${unmeasured.map(workloadName).join(', ')}.`] : []),
  ];
  return lines.length === 0
    ? 'Nothing to resize: found no jobs that have active tasks.\n'
    : `${lines.join('\n')}\n`;
}

/**
 * Formats the total effect of the recommended resizes, such as `frees 1180m of cpu (12% of the cluster) and
 * takes 32Mi of memory (0% of the cluster)`.
 */
function totalText(total: ResourceAmounts, allocatable: ResourceAmounts): string {
  const verbOf = (name: string): string => ((total[name] ?? 0) < 0 ? 'takes' : 'frees');
  const [cpu, memory] = ['cpu', 'memory'].map((name) => {
    const amount = Math.abs(total[name] ?? 0);
    const share = allocatable[name]
      ? ` (${Math.round((100 * amount) / allocatable[name])}% of the cluster)`
      : '';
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

function asJson({ gains, frees: total, allocatable, unmeasured }: ResizePlan) {
  const { cpu = 0, memory = 0 } = allocatable;
  return {
    jobs: gains.map(({ job, name, tasks, requests, target, frees, share }) => ({
      namespace: job.metadata.namespace,
      name: job.metadata.name,
      workload: name,
      tasks,
      requests: resourceList(requests),
      target: resourceList(target),
      frees: formatAmounts(frees),
      share,
      mode: sizingPolicy(job)?.mode ?? 'Recommend',
      scaledBy: scaledBy(job),
      since: job.status.recommendation?.since,
      enoughSince: job.status.recommendation?.enoughSince,
    })),
    frees: formatAmounts(total),
    cell: resourceList({ cpu, memory }),
    unmeasured: unmeasured.map(({ metadata }) => `${metadata.namespace}/${metadata.name}`),
  };
}
