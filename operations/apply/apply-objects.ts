/**
 * What `apply` does to the cluster: creates what is not there, and merges what is, by a three-way patch or, where asked
 * or needed, on the server.
 */
import { hasReason } from '../../api/meta/api-error.ts';
import type { AnyObject, KubeObject } from '../../api/meta/object-meta.ts';
import type { Client, Write, WriteParameters } from '../../client/client.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { isUnchanged } from '../objects/unchanged.ts';
import type { WantedObject } from './manifest-objects.ts';
import { sparingReplicas } from './scaled-replicas.ts';
import {
  applyWrite,
  clientSideManager,
  needsServer,
  type ServerSide,
  takeOver,
  unasked,
} from './server-side-apply.ts';
import {
  lastAppliedAnnotation,
  lastAppliedOf,
  threeWayMergePatch,
  withLastApplied,
} from './three-way-merge.ts';

/** kubectl's own, so that both tools are one manager to the server. */
export const applyManager = clientSideManager;
const maxTries = 5;

export interface Applied {
  verb: 'created' | 'configured' | 'unchanged';
  /** As it was. */
  before?: AnyObject;
  object: AnyObject;
  warning?: string;
}

/** What is to be done about one object: nothing when there is no `write`. */
interface Step extends Applied {
  write?: Extract<Write, { verb: 'create' | 'patch' }>;
  /** Who is to have what client-side apply has set before. */
  successor?: string;
}

export interface ApplySettings {
  parameters: WriteParameters;
  /** Say what would be done, without asking the server to do it. */
  pretend: boolean;
  /** On the server, also what would not need it. */
  serverSide?: ServerSide;
}

/** All of them or none; starts over when somebody else created or deleted one in between. */
export async function applyTogether(
  client: Client,
  group: readonly WantedObject[],
  settings: ApplySettings,
): Promise<Applied[]> {
  for (let attempt = 1; ; attempt++) {
    try {
      const steps: Step[] = [];
      for (const wanted of group) steps.push(await decideStep(client, wanted, settings.serverSide));
      return settings.pretend ? steps : await take(client, steps, settings.parameters);
    } catch (error) {
      if (attempt === maxTries || !hasReason(error, 'Conflict', 'AlreadyExists')) throw error;
    }
  }
}

async function decideStep(client: Client, wanted: WantedObject, asked?: ServerSide): Promise<Step> {
  const { resource, object } = wanted;
  if (!object.metadata.name)
    throw new UsageError(
      'apply needs metadata.name; objects with generateName are made with `gantry create`',
    );
  const modified = withLastApplied(object);
  const live = await client.get(resource, object.metadata).catch((error: unknown) => {
    if (hasReason(error, 'NotFound')) return undefined;
    throw error;
  });
  if (asked || needsServer(modified, live)) {
    const how = asked ?? unasked;
    const write = applyWrite(wanted, how);
    if (live === undefined) return { verb: 'created', object, write };
    return { verb: 'configured', before: live, object: live, write, successor: how.fieldManager };
  }
  if (live === undefined)
    return { verb: 'created', object: modified, write: { verb: 'create', resource, draft: modified } };
  const merge = threeWayMergePatch(lastAppliedOf(live), modified, live);
  const { body, ...spared } = await sparingReplicas(client, wanted, { live, body: merge });
  if (Object.keys(body).length === 0) return { verb: 'unchanged', before: live, object: live, ...spared };
  const known = live.metadata.annotations?.[lastAppliedAnnotation] !== undefined;
  return {
    verb: 'configured',
    before: live,
    object: live,
    write: { verb: 'patch', resource, key: object.metadata, patch: { type: 'merge', body } },
    ...(known
      ? spared
      : { warning: 'was not made with apply; from now on fields that the manifest drops are deleted' }),
  };
}

async function take(client: Client, steps: readonly Step[], parameters: WriteParameters): Promise<Applied[]> {
  if (!parameters.dryRun) {
    for (const { write, before, successor } of steps)
      if (write && before && successor)
        await takeOver(client, write.resource, { live: before, fieldManager: successor });
  }
  const writes = steps.flatMap(({ write }) => write ?? []);
  const answers = (await send(client, writes, parameters)).values();
  return steps.map((step) => {
    if (!step.write) return step;
    const object = answers.next().value as AnyObject;
    const { before, write } = step;
    const isSame =
      !parameters.dryRun && before && write.verb === 'patch' && isUnchanged(before, object, write.patch);
    return { ...step, object, verb: isSame ? 'unchanged' : step.verb };
  });
}

async function send(
  client: Client,
  writes: readonly NonNullable<Step['write']>[],
  parameters: WriteParameters,
): Promise<KubeObject[]> {
  const [write] = writes;
  if (!write) return [];
  if (writes.length > 1) return client.transact(writes, parameters);
  if (write.verb === 'create') return [await client.create(write.resource, write.draft, parameters)];
  return [await client.patch(write.resource, write.key, write.patch, parameters)];
}
