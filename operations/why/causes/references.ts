/** Finds references to objects and keys that do not exist, and the names that were probably meant. Pure functions. */
import { ConfigMap, Job, PriorityClass, Secret, ServiceAccount, Task } from '../../../api/kinds/resources.ts';
import { taskReferences } from '../../../api/kinds/tasks/task-references.ts';
import { didYouMean, suggestionText } from '../../../api/meta/field-path.ts';
import type { KubeObject } from '../../../api/meta/object-meta.ts';
import { idOf, referenceTo } from '../diagnosis.ts';
import type { Kind, ObjectGraph } from '../object-graph.ts';
import type { Cause } from './finding.ts';
import { Remedies, templateRemedies, workloadOf } from './remedies.ts';

interface Reference {
  kind: Kind;
  name: string | undefined;
  /** Matches the JSON pointers of the fields that can hold the name. */
  field: RegExp;
}

export function missingObject(
  from: KubeObject,
  { kind, name, field }: Reference,
  graph: ObjectGraph,
): Cause | undefined {
  if (!name || !graph.isMissing(kind, from, name)) return undefined;
  const guess = graph.similarName(kind, from, name);
  const own = new Remedies(from, graph);
  const editable = [Task.kind, Job.kind].includes(from.kind) ? templateRemedies(from, graph) : own;
  return {
    reason: `${kind.kind}NotFound`,
    message: `${referenceTo(idOf(workloadOf(from, graph)))} refers to ${kind.kind} "${name}", which does not exist${suggestionText(guess)}`,
    subject: {
      apiVersion: kind.apiVersion,
      kind: kind.kind,
      ...(kind.namespaced && { namespace: from.metadata.namespace ?? '' }),
      name,
    },
    fix: editable?.replace(field, name, guess),
    inspect: own.list(kind),
  };
}

/**
 * Returns a cause if the object or key that `error` mentions is missing. The other references of the task or
 * template may be optional, so they are not checked.
 */
export function brokenReference(from: Task | Job, error: string, graph: ObjectGraph): Cause | undefined {
  const spec = 'template' in from.spec ? from.spec.template.spec : from.spec;
  const { secrets, configMaps } = taskReferences(spec);
  const references: Reference[] = [
    ...[...secrets].map((name) => ({ kind: Secret, name, field: /\/(secret\w*\/name|secretName)$/ })),
    ...[...configMaps].map((name) => ({ kind: ConfigMap, name, field: /\/configMap\w*\/name$/ })),
    { kind: ServiceAccount, name: spec.serviceAccountName, field: /\/serviceAccount(Name)?$/ },
    { kind: PriorityClass, name: spec.priorityClassName, field: /\/priorityClassName$/ },
  ];
  const words = error.toLowerCase().replaceAll(' ', '');
  const named = references.find(
    ({ kind, name }) => words.includes(kind.singular) && error.includes(`"${name}"`),
  );
  if (!named) return undefined;
  const missing = missingObject(from, named, graph);
  const source = graph.get(named.kind, from, named.name) as ConfigMap | Secret | undefined;
  if (!source) return missing;
  const keys = Object.keys(source.data ?? {});
  const key = [...spec.containers, ...(spec.initContainers ?? [])]
    .flatMap(({ env = [] }) => env)
    .flatMap(
      ({ valueFrom }) => (named.kind === Secret ? valueFrom?.secretKeyRef : valueFrom?.configMapKeyRef) ?? [],
    )
    .find((each) => each.name === named.name && !each.optional && !keys.includes(each.key))?.key;
  if (key === undefined) return undefined;
  const guess = didYouMean(key, keys);
  return {
    reason: 'KeyNotFound',
    subject: idOf(source),
    message: `${source.kind} "${named.name}" has no key "${key}"${suggestionText(guess)}`,
    fix: templateRemedies(from, graph)?.replace(/KeyRef\/key$/, key, guess),
    inspect: new Remedies(source, graph).run('List its keys', 'describe'),
  };
}
