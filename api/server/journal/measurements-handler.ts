/**
 * Serves the metrics history at `GET /measurements?of=SCOPE`, such as `node`, `job` or `ingress`. The other query
 * parameters are:
 *
 * - `namespace`, `name` and (for tasks) `job`, which filter the series.
 * - `from` and `to`, which give the time range in milliseconds since the epoch. Alternatively, `last` gives a
 *   duration such as `10m`.
 * - `step`, which sets the minimum resolution.
 *
 * Reading an object's usage requires permission to read the object. Cluster totals require permission to list
 * nodes. Namespace totals require permission to list that namespace's tasks.
 */
import {
  isTrafficScope,
  type MeasurementScope,
  type Measurements,
  measurementScopes,
} from '../../kinds/history/measurements.ts';
import { names } from '../../kinds/names.ts';
import { splitKey } from '../../meta/object-meta.ts';
import { badParameter, countOf, durationMsOf } from '../../meta/query-values.ts';
import type { ResourceAttributes } from '../access/authorize.ts';
import type { Backend } from '../call.ts';
import { type ApiResponse, type AuthenticatedRequest, jsonResponse } from '../http/request.ts';
import { methodNotAllowed } from '../http/routing-errors.ts';
import { historyStartTime } from '../writes/former-namespaces.ts';
import { downsample } from './measured-block.ts';
import { readMeasured, storageOf } from './read-measurements.ts';

const dayMs = 86_400_000;

export function measurementsPermission({ request, query, user }: AuthenticatedRequest): ResourceAttributes {
  if (request.method !== 'GET') throw methodNotAllowed(request.method);
  return { user, ...readPermissionFor(parseMeasurementsQuery(query)) };
}

export async function handleMeasurements(
  { cache, store, grants, clock }: Backend,
  { query, user }: AuthenticatedRequest,
): Promise<ApiResponse> {
  const asked = parseMeasurementsQuery(query);
  const toMs = countOf(query, 'to') ?? clock.now();
  const fromMs = countOf(query, 'from') ?? toMs - (durationMsOf(query, 'last') ?? dayMs);
  const stepMs = durationMsOf(query, 'step') ?? 0;
  if (stepMs < 0) throw badParameter('step', query.get('step'), 'must not be negative');
  const read = { user, kind: kindsMeasured[asked.of], namespace: namespaceOf(asked) };
  const since = await historyStartTime({ cache, store, grants }, read);
  const { scope, prefix } = storageOf(asked.of);
  const isSelected = selectionOf(asked);
  const measured = await readMeasured(store, scope, {
    fromMs,
    toMs,
    isWanted: (key) => key.slice(0, key.indexOf(':') + 1) === prefix && isSelected(key.slice(prefix.length)),
    ...(since === undefined ? {} : { notBeforeMs: Date.parse(since) }),
  });
  const { times, objects } = stepMs > 0 ? downsample(measured, stepMs) : measured;
  const series = [...objects].map(([key, values]) => ({
    ...(isNamespaced(asked.of) ? splitKey(key.slice(prefix.length)) : { name: key }),
    values: { ...values, cpuCapacity: values.cpuRoom, memoryCapacity: values.memoryRoom },
  }));
  series.sort((left, right) => keyOf(left).localeCompare(keyOf(right)));
  return jsonResponse(200, { of: asked.of, times, series } satisfies Measurements);
}

interface MeasurementsQuery {
  of: MeasurementScope;
  namespace: string | undefined;
  name: string | undefined;
  job: string | undefined;
}

function parseMeasurementsQuery(query: URLSearchParams): MeasurementsQuery {
  const text = query.get('of') ?? 'cluster';
  const of = measurementScopes.find((thing) => thing === text);
  if (!of) throw badParameter('of', text, `must be one of ${measurementScopes.join(', ')}`);
  const [namespace, name, job] = ['namespace', 'name', 'job'].map((each) => query.get(each) || undefined);
  if (namespace !== undefined && !isNamespaced(of))
    throw badParameter('namespace', namespace, `cannot be used when the query parameter "of" is "${of}"`);
  if (job !== undefined && of !== 'task')
    throw badParameter('job', job, 'can only be used when the query parameter "of" is "task"');
  const one = name ?? job;
  if (one !== undefined && namespace === undefined && isNamespaced(of))
    throw badParameter(name === undefined ? 'job' : 'name', one, 'requires the namespace parameter');
  return { of, namespace, name, job };
}

/**
 * Maps each scope of the metrics history to the kind that a user needs permission to read. For example,
 * cluster metrics require permission to read Nodes.
 */
const kindsMeasured = {
  cluster: names.Node,
  node: names.Node,
  queue: names.Queue,
  namespace: names.Task,
  job: names.Job,
  task: names.Task,
  ingress: names.Ingress,
  httproute: names.HTTPRoute,
  grpcroute: names.GRPCRoute,
  service: names.Service,
};

function isNamespaced(of: MeasurementScope): boolean {
  return of === 'job' || of === 'task' || isTrafficScope(of);
}

function namespaceOf({ of, namespace, name }: MeasurementsQuery): string | undefined {
  return of === 'namespace' ? name : namespace;
}

function readPermissionFor(question: MeasurementsQuery) {
  const { of, name } = question;
  const { group, plural: resource } = kindsMeasured[of];
  const within = namespaceOf(question);
  const isOne = name !== undefined && of !== 'cluster' && of !== 'namespace';
  return {
    verb: isOne ? 'get' : 'list',
    group,
    resource,
    ...(within === undefined ? {} : { namespace: within }),
    ...(isOne ? { name } : {}),
  };
}

function selectionOf({ of, namespace, name, job }: MeasurementsQuery): (key: string) => boolean {
  if (of === 'cluster') return () => true;
  if (namespace === undefined) return (key) => name === undefined || key === name;
  if (name !== undefined) return (key) => key === `${namespace}/${name}`;
  const start = `${namespace}/${job === undefined ? '' : `${job}-`}`;
  return (key) =>
    key.startsWith(start) && (job === undefined || /^\d+(-\d+)?$/.test(key.slice(start.length)));
}

function keyOf({ namespace = '', name }: { namespace?: string; name: string }): string {
  return `${namespace}/${name}`;
}
