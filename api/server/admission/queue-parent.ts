/**
 * Checks a Queue's place in the hierarchy. The checks read the cache, so concurrent writes can pass them. The
 * queue controller then reports the problem in a condition, and the affected queues admit no tasks.
 */
import { someNames } from '../../../lib/name-list.ts';
import { names } from '../../kinds/names.ts';
import type { Queue } from '../../kinds/resources.ts';
import { excessOfChildren } from '../../kinds/scheduling/queue-guarantees.ts';
import { QueueTree } from '../../kinds/scheduling/queue-tree.ts';
import { ApiError } from '../../meta/api-error.ts';
import { didYouMean, suggestionText } from '../../meta/field-path.ts';
import type { AnyObject } from '../../meta/object-meta.ts';
import { formatAmount, resourceAmounts } from '../../meta/quantity.ts';
import type { Call } from '../call.ts';
import { invalidError } from '../schema/field-errors.ts';
import { parseSelection, selects } from '../watch/selection.ts';

/**
 * Throws ApiError Invalid if a new parent would form a cycle, make the hierarchy too deep, or put an ancestor
 * over its limit. A missing parent causes only a warning, so that a manifest can list queues in any order.
 */
export function admitQueueParent(call: Call, object: AnyObject, old?: AnyObject): void {
  const queue = object as Queue;
  const stored = storedQueues(call);
  const tree = new QueueTree([
    ...stored.filter(({ metadata }) => metadata.name !== queue.metadata.name),
    queue,
  ]);
  if (queue.spec.parent !== undefined && queue.spec.parent !== old?.spec?.['parent']) {
    const message = shapeError(tree, queue) ?? limitError(queue, { tree, before: new QueueTree(stored) });
    if (message !== undefined)
      throw invalidError(call.served.kind, queue.metadata.name, [
        { field: 'spec.parent', message: `Forbidden: ${message}`, reason: 'FieldValueForbidden' },
      ]);
    warnOfProblem(call, tree, queue);
  }
  for (const level of tree.lineageOf(queue)) {
    const excess = excessOfChildren(tree, level);
    if (excess) call.warnings.push(`spec.guaranteed: ${excess.message}`);
  }
}

/**
 * Throws ApiError Forbidden if the queue has children that are not being deleted, either already or by the same
 * request. They would admit no more tasks.
 */
export function admitQueueDeletion(call: Call, { metadata: { name } }: AnyObject): void {
  const tree = new QueueTree(storedQueues(call));
  const queue = tree.get(name);
  const children = (queue ? tree.childrenOf(queue) : [])
    .filter(
      ({ metadata }) => metadata.deletionTimestamp === undefined && !isInCollection(call, metadata.name),
    )
    .map(({ metadata }) => metadata.name);
  if (children.length === 0) return;
  const { group, plural } = names.Queue;
  throw new ApiError(
    'Forbidden',
    `${plural}.${group} ${JSON.stringify(name)} is forbidden: the queue is the parent of ${someNames(children)}; first delete its children or change their spec.parent`,
    { group, kind: plural, name },
  );
}

function isInCollection({ backend, served, verb, query }: Call, name: string): boolean {
  const queue = backend.cache.kind(names.Queue).get(name);
  return (
    verb === 'deletecollection' && !!queue && selects(parseSelection(served.kind, undefined, query), queue)
  );
}

function storedQueues({ backend }: Call): Queue[] {
  return [...backend.cache.kind(names.Queue).list({})].map((entry) => entry.fact(asQueue));
}

function asQueue(object: AnyObject): Queue {
  return object as Queue;
}

function shapeError(tree: QueueTree, queue: Queue): string | undefined {
  return tree
    .subtreeOf(queue)
    .map((member) => tree.problemOf(member))
    .find((problem) => problem?.reason === 'Cycle' || problem?.reason === 'TooDeep')?.message;
}

function limitError(
  queue: Queue,
  { tree, before }: { tree: QueueTree; before: QueueTree },
): string | undefined {
  const moved = Object.keys(tree.subtreeUsage(queue));
  const old = before.get(queue.metadata.name);
  const unchanged = old ? before.lineageOf(old) : [];
  for (const ancestor of tree.lineageOf(queue).slice(1)) {
    if (unchanged.includes(ancestor)) continue;
    const [used, limit] = [tree.subtreeUsage(ancestor), resourceAmounts(ancestor.spec.limit)];
    const name = moved.find((resource) => used[resource]! > (limit[resource] ?? Number.POSITIVE_INFINITY));
    if (name !== undefined)
      return `queue ${ancestor.metadata.name} would use ${name} ${formatAmount(name, used[name]!)}, but its limit is ${ancestor.spec.limit[name]}; raise the limit, or wait until jobs have finished`;
  }
  return undefined;
}

function warnOfProblem({ warnings }: Call, tree: QueueTree, queue: Queue): void {
  const problem = tree.problemOf(queue);
  if (!problem) return;
  const { parent = '' } = queue.spec;
  const others = tree.queues.filter((other) => other !== queue).map(({ metadata }) => metadata.name);
  const meant = tree.get(parent) ? undefined : didYouMean(parent, others);
  const hint = suggestionText(meant);
  warnings.push(`spec.parent: ${problem.message}${hint}; the queue admits no tasks until its parents exist`);
}
