/**
 * Hands over what only one object can have at a time: a volume to write to, a node port, an address or a host port.
 * Pruning comes last, so without this a renamed object would meet its predecessor.
 *
 * Invariant: each step follows from the live objects alone, so a killed release can plan again, and a rollback hands
 * everything back in the same way.
 */
import { belongsTo, memberKey, memberOf } from '../../../api/kinds/applications/application-state.ts';
import { isKind } from '../../../api/kinds/health/related.ts';
import { traitsOf } from '../../../api/kinds/names.ts';
import { type Application, Ingress, PersistentVolumeClaim, Service } from '../../../api/kinds/resources.ts';
import { firstNodePort, lastNodePort } from '../../../api/kinds/services/node-ports.ts';
import { referenceOf } from '../../../api/kinds/tasks/volume-references.ts';
import { ApiError, hasReason, undefinedIf, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { valueAt } from '../../../api/meta/field-path.ts';
import type { AnyObject } from '../../../api/meta/object-meta.ts';
import { isHook, removeObjects } from '../../../controllers/applications/remove-objects.ts';
import { canonicalAddress, familyOf } from '../../../lib/ip-address.ts';
import { poll } from '../../../lib/poll.ts';
import { applyManager } from '../../apply/apply-objects.ts';
import { type DesiredObject, withManifestPosition } from '../../apply/manifest-objects.ts';
import { waitForObject } from '../../objects/object-wait.ts';
import { type AppAccess, readApplication } from '../app-access.ts';
import { prune, readMember, removalContext, shownMember } from '../prune.ts';
import { isLeaving, listLiveWork, taskSpecsIn, withoutNullFields } from './live-work.ts';
import { isRestorable, isTemporary } from './object-roles.ts';

/** Something that only one object can have. `text` identifies it within a namespace, and names it in messages. */
interface Exclusive {
  text: string;
  /** Set if the holder can give it up without being deleted. */
  nodePort?: number;
  claim?: string;
}

export interface HandOverStep {
  /** The live object that has to let go. */
  holder: AnyObject;
  taker: DesiredObject;
  exclusive: Exclusive;
}

const maxPortAttempts = 100;
const keyOfObject = (object: AnyObject): string => memberKey(memberOf(object));
const shown = (object: AnyObject): string => shownMember(memberOf(object));
const has = (all: readonly Exclusive[], { text }: Exclusive): boolean => all.some((one) => one.text === text);

function serviceExclusives({ spec }: Service): Exclusive[] {
  const {
    ports = [],
    clusterIP = '',
    clusterIPs = [clusterIP],
    externalIPs = [],
    healthCheckNodePort,
  } = spec ?? {};
  return [
    ...ports.flatMap(({ nodePort }) => (nodePort ? { text: `node port ${nodePort}`, nodePort } : [])),
    ...(healthCheckNodePort ? [{ text: `node port ${healthCheckNodePort}` }] : []),
    ...clusterIPs.filter(familyOf).map((address) => ({ text: `cluster IP ${canonicalAddress(address)}` })),
    ...externalIPs.filter(familyOf).flatMap((address) =>
      ports.map(({ port, protocol = 'TCP' }) => ({
        text: `port ${port}/${protocol} of the external IP ${canonicalAddress(address)}`,
      })),
    ),
  ];
}

function taskExclusives(object: AnyObject): Exclusive[] {
  return taskSpecsIn(object).flatMap(({ containers = [], initContainers = [], volumes = [] }) =>
    [...initContainers, ...containers].flatMap(({ ports = [], volumeMounts = [] }) => [
      ...ports.flatMap(({ hostPort, protocol = 'TCP' }) =>
        hostPort ? { text: `host port ${hostPort}/${protocol}` } : [],
      ),
      ...volumeMounts.flatMap(({ name, readOnly }): Exclusive[] => {
        const volume = readOnly ? undefined : volumes.find((each) => each.name === name);
        if (volume?.hostPath) return [{ text: `the node's ${volume.hostPath.path}` }];
        const claim = volume && referenceOf(volume, 'PersistentVolumeClaim');
        return claim && !claim.readOnly ? [{ text: `pvc/${claim.name}`, claim: claim.name }] : [];
      }),
    ]),
  );
}

function runsTasks(kind: Pick<AnyObject, 'apiVersion' | 'kind'>): boolean {
  const { workload, template } = traitsOf(kind);
  return (workload !== undefined && workload.type !== 'Fleet') || template?.type === 'Task';
}

/** A run, such as a migration or a backup, shares a volume on purpose, and ends by itself. */
function exclusivesOf(object: AnyObject): Exclusive[] {
  if (isKind(object, Service)) return serviceExclusives(withoutNullFields(object));
  const isRunning = runsTasks(object) && !isTemporary(object) && valueAt(object, 'spec.replicas') !== 0;
  return isRunning ? taskExclusives(object) : [];
}

/** Returns what the object needs and does not have yet. A claim that is made for many writers does not count. */
async function missingExclusives(
  { client }: AppAccess,
  { resource, object }: DesiredObject,
): Promise<Exclusive[]> {
  const all = isHook(object) ? [] : exclusivesOf(object);
  if (all.length === 0) return [];
  const live = await client.get(resource, object.metadata).catch(undefinedIfNotFound);
  const held = live ? exclusivesOf(live as AnyObject) : [];
  const missing: Exclusive[] = [];
  for (const one of all.filter((each) => !has(held, each))) {
    const key = { namespace: object.metadata.namespace, name: one.claim ?? '' };
    const claim = one.claim
      ? await client.get(PersistentVolumeClaim, key).catch(undefinedIf('NotFound', 'Forbidden'))
      : undefined;
    if (!claim?.spec.accessModes?.includes('ReadWriteMany')) missing.push(one);
  }
  return missing;
}

/** Returns the application's live workloads and Services, and the other Services of its namespace. */
async function listHolders(access: AppAccess, application: Application | undefined): Promise<AnyObject[]> {
  const { client, namespace } = access;
  const services = await client.list(Service, { namespace }).catch(undefinedIf('Forbidden', 'NotFound'));
  const holders = new Map(
    (services?.items as AnyObject[] | undefined)?.map((one) => [keyOfObject(one), one]),
  );
  for (const member of application?.status.objects ?? []) {
    const isHolder = runsTasks(member) || traitsOf(member).network?.type === 'Service';
    if (!isHolder || holders.has(memberKey(member))) continue;
    const live = await readMember(access, member).catch(undefinedIf('Forbidden'));
    if (live && belongsTo(live, application!)) holders.set(memberKey(member), live);
  }
  return [...holders.values()];
}

/**
 * Returns the steps that must precede the writing of `takers`, which are among `wanted`, the whole release. Writes
 * nothing. Throws ApiError Conflict if an object needs something that its holder cannot give up.
 */
export async function planHandOver(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  takers: readonly DesiredObject[] = wanted,
): Promise<HandOverStep[]> {
  const needs: Omit<HandOverStep, 'holder'>[] = [];
  for (const taker of takers)
    for (const exclusive of await missingExclusives(access, taker)) needs.push({ taker, exclusive });
  if (needs.length === 0) return [];
  const application = await readApplication(access).catch(undefinedIfNotFound);
  const holders = await listHolders(access, application);
  const next = new Map(wanted.map(({ object }) => [keyOfObject(object), object]));
  const steps: HandOverStep[] = [];
  for (const { taker, exclusive } of needs)
    for (const holder of holders) {
      const held = exclusivesOf(holder).find(({ text }) => text === exclusive.text);
      const isService = isKind(holder, Service);
      if (!held || (!isService && holder.metadata.namespace !== taker.object.metadata.namespace)) continue;
      const successor = next.get(keyOfObject(holder));
      const keepsIt = successor && (isHook(successor) || has(exclusivesOf(successor), held));
      if (keepsIt && !isService) continue;
      const step = { holder, taker, exclusive: held };
      if (keepsIt) throw refusal(step, 'the release leaves it there');
      if (!application || !belongsTo(holder, application))
        throw refusal(step, 'is not part of this application');
      if (held.nodePort === undefined) await deleteHolder(access, application, step, true);
      steps.push(step);
    }
  return steps;
}

function refusal({ holder, taker, exclusive }: HandOverStep, why: string): unknown {
  const message = `needs ${exclusive.text}, but ${shown(holder)} has it, and ${why}; change or delete ${shown(holder)} first`;
  return withManifestPosition(new ApiError('Conflict', message), taker);
}

async function deleteHolder(
  access: AppAccess,
  application: Application,
  step: HandOverStep,
  dryRun: boolean,
): Promise<void> {
  if (!isRestorable({ object: step.holder })) throw refusal(step, 'a rollback could not bring it back');
  const context = { ...removalContext(access), occasion: 'Prune', dryRun } as const;
  const [removal] = await removeObjects(context, application, [memberOf(step.holder)]);
  if (removal?.outcome === 'kept') throw refusal(step, `cannot be deleted (${removal.reason})`);
}

/** Frees what `takers` need, and returns once they can be written. `wanted` is the whole release. */
export async function handOver(
  access: AppAccess,
  wanted: readonly DesiredObject[],
  { timeoutMs, takers = wanted }: { timeoutMs: number; takers?: readonly DesiredObject[] },
): Promise<void> {
  const { client, clock, signal, onProgress } = access;
  for (const step of await planHandOver(access, wanted, takers)) {
    const { holder, taker, exclusive } = step;
    onProgress(`${shown(holder)} hands ${exclusive.text} over to ${shown(taker.object)}`);
    if (exclusive.nodePort !== undefined) await moveNodePort(access, holder, exclusive.nodePort);
    else await deleteHolder(access, await readApplication(access), step, false);
    if (exclusive.nodePort !== undefined || !isKind(holder, Service)) continue;
    const options = { clock, signal, timeoutMs, waitingFor: `the deletion of ${shown(holder)}` };
    await waitForObject(client, { resource: Service, key: holder.metadata }, (found) => !found, options);
  }
  for (const taker of takers)
    if (runsTasks(taker.object)) await waitForPredecessors(access, taker, timeoutMs);
}

/** The old Service gets another node port and stays, because the old tasks may still call it by its name. */
async function moveNodePort({ client }: AppAccess, { metadata }: AnyObject, from: number): Promise<void> {
  const service = await client.get(Service, metadata).catch(undefinedIfNotFound);
  if (!service) return;
  const count = lastNodePort - firstNodePort + 1;
  for (let attempt = 1; ; attempt++) {
    // A large stride avoids the neighbouring ports, which the same release is likely to use.
    const nodePort = firstNodePort + ((from + attempt * 1009) % count);
    const ports = service.spec.ports?.map((port) => (port.nodePort === from ? { ...port, nodePort } : port));
    try {
      await client.patch(
        Service,
        metadata,
        { type: 'merge', body: { spec: { ports } } },
        { fieldManager: applyManager },
      );
      return;
    } catch (error) {
      if (attempt === maxPortAttempts || !hasReason(error, 'Invalid')) throw error;
    }
  }
}

/** The tasks of a deleted workload go on writing until their grace period ends. */
async function waitForPredecessors(
  access: AppAccess,
  taker: DesiredObject,
  timeoutMs: number,
): Promise<void> {
  const { clock, signal, onProgress } = access;
  const needed = await missingExclusives(access, taker);
  if (needed.length === 0) return;
  const context = removalContext(access);
  let reported: string | undefined;
  const haveStopped = async (isLast: boolean): Promise<boolean> => {
    for (const work of await listLiveWork(context, taker.object.metadata.namespace)) {
      const shared = taskExclusives(work).find((one) => has(needed, one));
      if (!shared || !(await isLeaving(context, work))) continue;
      const text = `${shown(taker.object)}: waiting for ${shown(work)} to stop using ${shared.text}`;
      if (isLast) throw new ApiError('Timeout', `${text} after ${Math.round(timeoutMs / 1000)} s`);
      if (text !== reported) onProgress(text);
      reported = text;
      return false;
    }
    return true;
  };
  await poll(haveStopped, { clock, signal, intervalMs: 500, timeoutMs });
}

/**
 * Prunes the Ingresses whose host names an Ingress of the release has too, because the older one would keep the
 * requests. Call this once the new workloads are ready. The new Ingress has inherited the claim on the names by then.
 */
export async function handOverHostNames(access: AppAccess, wanted: readonly AnyObject[]): Promise<void> {
  const hostsOf = (object: AnyObject): string[] => {
    if (!isKind(object, Ingress)) return [];
    const { rules = [], defaultBackend } = withoutNullFields(object.spec) ?? {};
    const hosts = [...rules.map(({ host = '' }) => host), ...(defaultBackend ? [''] : [])];
    return hosts.map((host) => `${object.metadata.namespace}/${host}`);
  };
  const hosts = new Set(wanted.flatMap(hostsOf));
  if (hosts.size === 0) return;
  const application = await readApplication(access);
  await prune(access, application, {
    wanted,
    candidates:
      application.status.objects?.filter((member) => traitsOf(member).network?.type === 'Ingress') ?? [],
    isSpared: (live) => !hostsOf(live).some((host) => hosts.has(host)),
  });
}
