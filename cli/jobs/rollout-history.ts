/**
 * `gantry rollout history` and `undo`: the versions that workloads of Kubernetes have had. Those of a Deployment are its
 * ReplicaSets, those of others ControllerRevisions. Jobs have `gantry history`.
 */
import {
  ControllerRevision,
  Deployment,
  ReplicaSet,
  type ControllerRevision as Revision,
} from '../../api/kinds/resources.ts';
import {
  changeCauseAnnotation,
  podHashLabel,
  revisionAnnotation,
} from '../../api/kinds/workloads/versions.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import { type AnyObject, controllerOf, type KubeObject } from '../../api/meta/object-meta.ts';
import type { Client, Patch } from '../../client/client.ts';
import { age } from '../../lib/terminal/age.ts';
import { printable } from '../../lib/terminal/output.ts';
import { formatTable } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import { toYaml } from '../../operations/apply/yaml-text.ts';
import type { Located } from '../../operations/objects/object-source.ts';
import { shownName } from '../../operations/objects/resource-names.ts';
import type { CommandFunction } from '../command.ts';
import { history, undo } from '../history/history.ts';
import { eachReported } from '../output/failure.ts';
import { isJob, rollingNamed } from './rollout.ts';

interface Version {
  number: number;
  /** What keeps it. */
  object: KubeObject;
  template: { metadata?: { labels?: Record<string, string> }; spec: { containers: { image?: string }[] } };
}

export const rolloutHistory: CommandFunction<{ revision?: string }> = async (context, args, options) => {
  const session = await context.session();
  const objects = await rollingNamed(args, session);
  if (objects.some(isJob)) {
    if (options.revision !== undefined) throw new UsageError('jobs have no numbered versions');
    return history(context, args, options as never);
  }
  const { io, clock } = context;
  return eachReported(context, objects, async (located) => {
    const versions = await versionsOf(session.client, located);
    if (options.revision !== undefined) {
      io.out(printable(toYaml(numbered(versions, options.revision, located).template), io));
      return;
    }
    const rows = versions.map(({ number, object: { metadata }, template }) => [
      String(number),
      age(metadata.creationTimestamp, clock.now()),
      template.spec.containers.map(({ image = '<none>' }) => image).join(','),
      metadata.annotations?.[changeCauseAnnotation] ?? '<none>',
    ]);
    const name = objects.length > 1 ? `${nameOf(located)}\n` : '';
    io.out(printable(`${name}${formatTable([['REVISION', 'AGE', 'IMAGES', 'CHANGE-CAUSE'], ...rows])}`, io));
  });
};

export const rolloutUndo: CommandFunction<{ toRevision?: string }> = async (context, args, options) => {
  const session = await context.session();
  const objects = await rollingNamed(args, session);
  if (objects.every(isJob)) return undo(context, args, options);
  if (objects.some(isJob)) throw new UsageError('take back jobs and other workloads one after the other');
  return eachReported(context, objects, async (located) => {
    const done = await goBack(session.client, located, options.toRevision);
    context.io.out(`${nameOf(located)} ${done}\n`);
  });
};

/** Gives what was done. */
async function goBack(client: Client, located: Located, wanted: string | undefined): Promise<string> {
  const { resource, key } = located;
  const owner = await client.get(resource, key);
  if ((owner as Partial<Deployment>).spec?.paused)
    throw new ApiError('Conflict', `${nameOf(located)} is paused: resume it first`);
  const versions = await versionsOf(client, located, owner);
  const version =
    wanted === undefined || wanted === '0' ? versions.at(-2) : numbered(versions, wanted, located);
  if (!version) throw new ApiError('NotFound', `${nameOf(located)} has had no other version`);
  if (version === versions.at(-1)) return `is at revision ${version.number}: nothing to take back`;
  await client.patch(resource, key, patchTo(version), { fieldManager: 'gantry' });
  return `changed back to revision ${version.number}`;
}

function patchTo({ object, template }: Version): Patch {
  const { metadata } = object;
  const cause = metadata.annotations?.[changeCauseAnnotation] ?? null;
  const body = {
    metadata: { annotations: { [changeCauseAnnotation]: cause } },
    spec: { template: { ...template, $patch: 'replace' } },
  };
  return { type: 'strategic', body };
}

function numbered(versions: readonly Version[], wanted: string, located: Located): Version {
  const found = versions.find(({ number }) => String(number) === wanted);
  if (!found) throw new ApiError('NotFound', `${nameOf(located)} has no revision ${wanted}`);
  return found;
}

/** Oldest first. */
async function versionsOf(client: Client, { resource, key }: Located, known?: AnyObject): Promise<Version[]> {
  const { uid } = (known ?? (await client.get(resource, key))).metadata;
  const scope = key.namespace === undefined ? {} : { namespace: key.namespace };
  const isOwn = (object: KubeObject): boolean => controllerOf(object)?.uid === uid;
  const versions =
    resource.kind === Deployment.kind
      ? (await client.list(ReplicaSet, scope)).items.filter(isOwn).map(ofReplicaSet)
      : (await client.list(ControllerRevision, scope)).items.filter(isOwn).map(ofRevision);
  return versions.sort((left, right) => left.number - right.number);
}

function ofReplicaSet(object: ReplicaSet): Version {
  const { metadata, spec } = object.spec.template;
  const { [podHashLabel]: _hash, ...labels } = metadata.labels ?? {};
  const number = Number(object.metadata.annotations?.[revisionAnnotation] ?? 0);
  return { number, object, template: { metadata: { ...metadata, labels }, spec } as Version['template'] };
}

function ofRevision(object: Revision): Version {
  const { $patch: _directive, ...template } = (
    object.data as { spec: { template: Version['template'] & { $patch?: string } } }
  ).spec.template;
  return { number: object.revision, object, template };
}

const nameOf = ({ resource, key }: Located): string => shownName(resource, key.name);
