/**
 * Gives each task of a job with `spec.indexEnv` the variables of its index.
 *
 * The values go into annotations, which the containers read through the downward API. All tasks then have the same
 * spec, so the API server and the scheduler can cache their work on it. `$(NAME)` in a value is not expanded.
 */
import { ConfigMap, type Job, type Task } from '../../../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../../../api/meta/api-error.ts';
import { environmentNameError } from '../../../../api/meta/names.ts';
import type { Draft } from '../../../../client/client.ts';
import type { ReconcileContext } from '../../../../client/controller.ts';
import type { Action, JobDecision } from '../plan.ts';

type Variables = Readonly<Record<string, string>>;

/** Adds the variables to the decision's new tasks. Throws ApiError Invalid if an index has no valid entry. */
export async function withIndexVariables(
  { metadata: { namespace }, spec: { indexEnv } }: Job,
  decision: JobDecision,
  { cache, client }: Pick<ReconcileContext, 'cache' | 'client'>,
): Promise<JobDecision> {
  if (!indexEnv || !decision.actions.some(({ type }) => type === 'create')) return decision;
  const maps: ConfigMap[] = [];
  for (const name of indexEnv.configMapNames) {
    const key = { namespace, name };
    const map = cache(ConfigMap).get(key) ?? (await client.get(ConfigMap, key).catch(undefinedIfNotFound));
    if (!map) throw new ApiError('Invalid', `spec.indexEnv: ConfigMap "${name}" not found`);
    maps.push(map);
  }
  const actions = decision.actions.map(
    (action): Action =>
      action.type === 'create' ? { ...action, variables: variablesOf(action.index, maps) } : action,
  );
  return { ...decision, actions };
}

function variablesOf(index: number, maps: readonly ConfigMap[]): Variables {
  const map = maps.find(({ data }) => data?.[index] !== undefined);
  if (!map) throw new ApiError('Invalid', `spec.indexEnv: none of the ConfigMaps has the key "${index}"`);
  const variables = parseVariables(map.data![index]!);
  if (variables) return variables;
  throw new ApiError(
    'Invalid',
    `spec.indexEnv: key "${index}" of ConfigMap "${map.metadata.name}" must be a JSON object that maps variable names to strings`,
  );
}

function parseVariables(text: string): Variables | undefined {
  try {
    const parsed: unknown = JSON.parse(text);
    if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) return undefined;
    const isValid = Object.entries(parsed).every(
      ([name, value]) => !environmentNameError(name) && typeof value === 'string' && !value.includes('\0'),
    );
    return isValid ? (parsed as Variables) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Annotation on Task, set by the job controller. The value of one of the environment variables of the task's index.
 * The key ends with the variable's position.
 */
const indexEnvPrefix = 'gantry.dev/index-env-';

/**
 * Adds the variables to each container, where they replace variables of the same name. They come first, so that the
 * template's variables can refer to them.
 */
export function withIndexEnv(draft: Draft<Task>, variables: Variables | undefined): Draft<Task> {
  if (!variables) return draft;
  const { metadata, spec } = draft;
  const { containers, initContainers } = spec as Task['spec'];
  const annotations = { ...metadata.annotations };
  const env = Object.entries(variables).map(([name, value], position) => {
    // Use the position in the key, because a variable's name may not be a valid annotation key.
    const key = `${indexEnvPrefix}${position}`;
    annotations[key] = value;
    return { name, valueFrom: { fieldRef: { fieldPath: `metadata.annotations['${key}']` } } };
  });
  const withEnv = <C extends { env?: { name: string }[] }>(container: C): C => ({
    ...container,
    env: [...env, ...(container.env ?? []).filter(({ name }) => !Object.hasOwn(variables, name))],
  });
  return {
    metadata: { ...metadata, annotations },
    spec: {
      ...spec,
      containers: containers.map(withEnv),
      ...(initContainers ? { initContainers: initContainers.map(withEnv) } : {}),
    },
  } as Draft<Task>;
}
