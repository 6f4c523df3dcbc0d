/** Compares the GPUs that a pending task asks for with those of the cluster, for `gantry why`. Pure functions. */
import { gpuLabels, gpusHealthyCondition, isGpuResource, mixedProduct } from '../../api/kinds/nodes/gpus.ts';
import { matchesNodeTerms } from '../../api/kinds/nodes/node-match.ts';
import type { Node, Task } from '../../api/kinds/resources.ts';
import { allocatableOf, gpuMilli, wholeDevice } from '../../api/kinds/tasks/devices.ts';
import { taskRequests } from '../../api/kinds/tasks/task-request.ts';
import { conditionOf } from '../../api/meta/conditions.ts';
import { matchesLabels, type Requirement, requirementsOf } from '../../api/meta/label-selector.ts';
import { resourceAmounts } from '../../api/meta/quantity.ts';

export interface GpuExplanation {
  models: GpuModel[];
  /** Messages about GPU labels that the task selects but no node has, and about GPUs that are out of service. */
  notes: string[];
}

/** The GPUs of the nodes that have the same labels and offer them as the same resource. */
export interface GpuModel {
  product: string | undefined;
  memoryMiB: number | undefined;
  resource: string;
  /** Whether the task requests this resource, and its selectors match these nodes. */
  isSelected: boolean;
  nodes: number;
  healthy: number;
  total: number;
}

const maxUnhealthyNodes = 5;
const isGpu = (resource: string): boolean => isGpuResource(resource) || resource === gpuMilli;

/** Returns undefined if the task neither requests GPUs nor selects nodes by their GPU labels. */
export function explainGpus(task: Task, nodes: readonly Node[]): GpuExplanation | undefined {
  const requests = taskRequests(task.spec);
  const requested = Object.keys(requests).filter((resource) => isGpu(resource) && requests[resource]);
  const required = gpuRequirements(task);
  if (requested.length === 0 && required.length === 0) return undefined;
  const models = modelsOf(task, nodes, requested);
  if (models.length === 0) return { models, notes: ['no node has GPUs', ...healthNotes(nodes)] };
  const offered = [...new Set(models.map(({ resource }) => resource))];
  const unmatched = required.filter(
    (one) => !nodes.some(({ metadata }) => matchesLabels([one], metadata.labels)),
  );
  const hasMixed = models.some(({ product }) => product === mixedProduct);
  const notes = [
    ...requested
      .filter((resource) => !offered.includes(resource))
      .map((resource) => `no node offers ${resource}; the cluster's GPUs are ${offered.join(' and ')}`),
    ...unmatched.map((requirement) => mismatchNote(requirement, nodes)),
    ...(hasMixed && required.length > 0
      ? [
          `a ${mixedProduct} node has several models, which tasks cannot select; its memory is that of the smallest`,
        ]
      : []),
    ...healthNotes(nodes.filter((node) => isSelectedBy(task, node))),
  ];
  return { models, notes };
}

const termsOf = ({ spec }: Task) =>
  spec.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;

const selectorOf = ({ spec }: Task): readonly Requirement[] =>
  requirementsOf({ matchLabels: spec.nodeSelector ?? {} });

function gpuRequirements(task: Task): Requirement[] {
  const expressions = (termsOf(task) ?? []).flatMap(({ matchExpressions = [] }) => matchExpressions);
  return [...selectorOf(task), ...expressions].filter(({ key }) => key.startsWith('nvidia.com/gpu.'));
}

function isSelectedBy(task: Task, { metadata: { name, labels } }: Node): boolean {
  const terms = termsOf(task);
  return matchesLabels(selectorOf(task), labels) && (!terms || matchesNodeTerms(terms, name, labels));
}

function modelsOf(task: Task, nodes: readonly Node[], requested: readonly string[]): GpuModel[] {
  const models = new Map<string, GpuModel>();
  for (const node of nodes) {
    const { [gpuLabels.product]: product, [gpuLabels.memory]: memory } = node.metadata.labels ?? {};
    const memoryMiB = Number(memory) || undefined;
    const allocatable = allocatableOf(node.status);
    for (const [resource, amount] of Object.entries({
      ...allocatable,
      ...resourceAmounts(node.status.capacity),
    })) {
      if (!isGpu(resource) || amount === 0) continue;
      const isSelected = (requested.length === 0 || requested.includes(resource)) && isSelectedBy(task, node);
      const key = JSON.stringify([product, memoryMiB, resource, isSelected]);
      const model = models.get(key) ?? {
        product,
        memoryMiB,
        resource,
        isSelected,
        nodes: 0,
        healthy: 0,
        total: 0,
      };
      const perGpu = resource === gpuMilli ? wholeDevice : 1;
      model.nodes++;
      model.healthy += (allocatable[resource] ?? 0) / perGpu;
      model.total += amount / perGpu;
      models.set(key, model);
    }
  }
  return [...models].sort(([left], [right]) => (left < right ? -1 : 1)).map(([, model]) => model);
}

function mismatchNote({ key, operator, values = [] }: Requirement, nodes: readonly Node[]): string {
  const present = [...new Set(nodes.flatMap(({ metadata }) => metadata.labels?.[key] ?? []))].sort();
  if (present.length === 0) return `no node has the label ${key}`;
  return `no node matches ${[key, operator, values.join(', ')].join(' ').trimEnd()}; nodes have ${present.join(', ')}`;
}

function healthNotes(nodes: readonly Node[]): string[] {
  const notes = nodes.flatMap(({ metadata, status }) => {
    const condition = conditionOf(status.conditions, gpusHealthyCondition);
    return condition?.status === 'False' ? `node ${metadata.name}: ${condition.message}` : [];
  });
  const more = notes.length - maxUnhealthyNodes;
  return more > 0
    ? [...notes.slice(0, maxUnhealthyNodes), `more nodes with GPUs out of service: ${more}`]
    : notes;
}
