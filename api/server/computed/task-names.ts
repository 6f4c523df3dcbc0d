/**
 * Serves `GET /task-names`, from which node agents resolve the task DNS names of Deployments (design 0130). The answers
 * come from the watch cache, through indexes that are built at the first lookup.
 *
 * Invariant: an answer holds nothing that the job's EndpointSlices would not, and needs the permission to list those.
 */
import { canonicalAddress, familyNames, familyOf } from '../../../lib/ip-address.ts';
import { getOrCreate } from '../../../lib/maps.ts';
import { sha256Hex } from '../../../lib/sha256.ts';
import { SizedCache } from '../../../lib/sized-cache.ts';
import { isMarkedLeaving, taskSlotKey } from '../../kinds/disruptions/surge-replacement.ts';
import { jobNameLabel } from '../../kinds/jobs/job-labels.ts';
import { names } from '../../kinds/names.ts';
import type { EndpointSlice, Job, Task } from '../../kinds/resources.ts';
import {
  hasNamesOnDemand,
  isNameKey,
  maxKeysPerLookup,
  type NameKey,
  ownPortsOf,
} from '../../kinds/services/task-names.ts';
import { taskAddresses } from '../../kinds/tasks/task-address.ts';
import { isReadyEndpoint, isTerminal } from '../../kinds/tasks/task-phase.ts';
import { ApiError } from '../../meta/api-error.ts';
import { type AnyObject, controllerOf, splitKey } from '../../meta/object-meta.ts';
import type { RequestAttributes } from '../access/authorize.ts';
import type { Backend } from '../call.ts';
import { type ApiResponse, type AuthenticatedRequest, bytesResponse } from '../http/request.ts';
import { methodNotAllowed } from '../http/routing-errors.ts';
import type { CachedObject } from '../objects/cached-object.ts';
import { type Index, indexBy } from '../watch/cache-index.ts';
import type { WatchCache } from '../watch/watch-cache.ts';

/** How long an answer is reused, so that the cost of a large job does not grow with the number of nodes that ask. */
const reuseMs = 1000;
const maxReusedBytes = 32 << 20;
/** A response ends after the answer that exceeds this size. */
const maxResponseBytes = 256 << 10;

export function taskNamesPermission({ user }: AuthenticatedRequest): RequestAttributes {
  return { user, verb: 'list', group: names.EndpointSlice.group, resource: names.EndpointSlice.plural };
}

/** Responds with `NameAnswers`. Throws ApiError BadRequest for a malformed key, or too many. */
export function handleTaskNames(backend: Backend, { request, query }: AuthenticatedRequest): ApiResponse {
  if (request.method !== 'GET') throw methodNotAllowed(request.method);
  const asked = query.getAll('key');
  if (asked.length > maxKeysPerLookup)
    throw new ApiError(
      'BadRequest',
      `key: may be given at most ${maxKeysPerLookup} times, not ${asked.length}`,
    );
  let answers = '';
  for (const each of asked) {
    const [key = '', knownVersion] = each.split('@');
    if (!isNameKey(key))
      throw new ApiError(
        'BadRequest',
        `key: must be job/NAMESPACE/NAME, address/IP or namespace/NAME, not ${JSON.stringify(key)}`,
      );
    const { version, json } = answerFor(backend, key);
    const slices = version === knownVersion ? '' : `,"slices":${json}`;
    answers += `${answers && ','}{"key":"${key}","version":"${version}"${slices}}`;
    if (answers.length > maxResponseBytes) break;
  }
  return bytesResponse(200, Buffer.from(`{"answers":[${answers}]}`), { 'content-type': 'application/json' });
}

interface EncodedSlices {
  json: string;
  version: string;
  computedMs: number;
}

const recentAnswers = new WeakMap<WatchCache, SizedCache<NameKey, EncodedSlices>>();

function answerFor({ cache, clock }: Backend, key: NameKey): EncodedSlices {
  const recent = getOrCreate(
    recentAnswers,
    cache,
    () => new SizedCache<NameKey, EncodedSlices>(maxReusedBytes),
  );
  const known = recent.get(key);
  if (known && clock.monotonicMs() - known.computedMs < reuseMs) return known;
  const json = JSON.stringify(slicesFor(cache, key));
  const answer = { json, version: sha256Hex(json, 16), computedMs: clock.monotonicMs() };
  // The key is a part of the request's URL, and keeps all of it in memory.
  recent.set(key, answer, json.length + 8192);
  return answer;
}

function slicesFor(cache: WatchCache, key: NameKey): EndpointSlice[] {
  const [type] = key.split('/');
  const subject = key.slice(key.indexOf('/') + 1);
  const jobs = cache.kind(names.Job);
  if (type === 'namespace')
    return jobsInNamespace(jobs, subject)
      .slice(0, 1)
      .map((job) => emptySlice(job.key));
  const only = type === 'address' ? canonicalAddress(subject) : undefined;
  const replacedIn = new Map<string, Set<string>>();
  const slices = new Map<string, EndpointSlice>();
  for (const task of namedTasks(cache, only ?? subject)) {
    const { job, hostname, ports } = task;
    const isReplaced =
      task.isLeaving && getOrCreate(replacedIn, job, () => readySlots(cache, job)).has(task.slot);
    for (const address of only === undefined ? task.addresses : [only]) {
      const addressType = familyNames[familyOf(address) ?? 4];
      // Even a slice without ready tasks matters, because it determines the IP family of the job's names.
      const slice = getOrCreate(slices, `${job} ${addressType} ${ports}`, () => ({
        ...emptySlice(job),
        addressType,
        ports: JSON.parse(ports),
      }));
      if (task.isReady && !isReplaced)
        slice.endpoints.push({ addresses: [address], conditions: {}, hostname });
    }
  }
  return [...slices.values()];
}

function emptySlice(job: string): EndpointSlice {
  const { namespace, name } = splitKey(job);
  return {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: { namespace, name: `${name}.tasks`, labels: { [jobNameLabel]: name } },
    addressType: 'IPv4',
    endpoints: [],
    ports: [],
  };
}

/** Returns the slots in which a leaving task has a ready replacement, and so loses its name. */
function readySlots(cache: WatchCache, job: string): Set<string> {
  return new Set(
    namedTasks(cache, job).flatMap(({ isReady, isLeaving, slot }) => (isReady && !isLeaving ? slot : [])),
  );
}

function namedTasks(cache: WatchCache, jobOrAddress: string): NamedTask[] {
  return tasksByJobOrAddress(cache.kind(names.Task), jobOrAddress)
    .map((task) => task.fact(namedTaskOf))
    .filter(({ job, jobUid }) => cache.kind(names.Job).get(job)?.fact(uidIfOnDemand) === jobUid);
}

interface NamedTask {
  /** The key of the task's job. */
  job: string;
  jobUid: string;
  slot: string;
  hostname: string;
  addresses: readonly string[];
  /** The task's ports as JSON. Tasks with the same ports share a slice. */
  ports: string;
  isReady: boolean;
  isLeaving: boolean;
}

function namedTaskOf(object: AnyObject): NamedTask {
  const task = object as Task;
  return {
    job: jobKeyOf(task),
    jobUid: controllerOf(task)?.uid ?? '',
    slot: taskSlotKey(task),
    hostname: String(task.spec.index ?? 0),
    addresses: taskAddresses(task),
    ports: JSON.stringify(ownPortsOf(task)),
    isReady: isReadyEndpoint(task),
    isLeaving: isMarkedLeaving(task),
  };
}

const jobKeyOf = (task: Task): string => `${task.metadata.namespace}/${controllerOf(task)?.name}`;

function uidIfOnDemand(job: AnyObject): string | undefined {
  return hasNamesOnDemand(job as Job) ? job.metadata.uid : undefined;
}

function jobAndAddressesOf(object: AnyObject): string[] | undefined {
  const task = object as Task;
  if (!controllerOf(task) || isTerminal(task.status.phase)) return undefined;
  const addresses = taskAddresses(task).map(canonicalAddress);
  return addresses.length > 0 ? [jobKeyOf(task), ...addresses] : undefined;
}

const tasksByJobOrAddress: Index = indexBy((task: CachedObject) => task.fact(jobAndAddressesOf));
const jobsInNamespace: Index = indexBy(
  (job: CachedObject) => job.fact(uidIfOnDemand) && splitKey(job.key).namespace,
);
