/** The guards of objects that look like settings, but must match the data that is stored now. */

import { isJsonObject, sameJson } from '../../../lib/json.ts';
import { getOrCreate } from '../../../lib/maps.ts';
import { valueAt } from '../../meta/field-path.ts';
import { type AnyObject, type KubeObject, keyOf } from '../../meta/object-meta.ts';
import { dataOfLabel } from '../applications/application-names.ts';
import { hasWorkingPassword, targetSecretKeys } from '../backups/backup-names.ts';
import { claimTemplatesOf } from '../jobs/scaled-claims.ts';
import { systemNamespace } from '../names.ts';
import {
  BackupTarget,
  ConfigMap,
  Endpoints,
  PersistentVolume,
  PersistentVolumeClaim,
  Secret,
  Task,
} from '../resources.ts';
import { volumeNameOfKey } from '../storage/encrypted-volume.ts';
import { roleLabel, sharedStorage } from '../storage/shared-storage.ts';
import { isDataTask } from '../storage/volume-names.ts';
import { referencedNames } from '../tasks/volume-references.ts';
import { type DataGuard, isOf } from './guard.ts';

/**
 * Annotation on any object, set by users. With "true", a running program records the state of its data in the object, so
 * no undo, rollback, pruning or restore changes it.
 */
const programStateAnnotation = 'gantry.dev/program-state';

/** The annotations in which Patroni says which members may become the primary. */
const patroniRoles = ['leader', 'member', 'sync_standby', 'quorum', 'scheduled_at'];

/** Returns the program that keeps its state in the object. Patroni's labels are configurable, but its annotations are not. */
function programOf(object: KubeObject | undefined): string | undefined {
  const { name = '', labels = {}, annotations = {} } = object?.metadata ?? {};
  if (annotations[programStateAnnotation] === 'true') return 'a running program';
  if (!isOf(object, ConfigMap, Endpoints)) return undefined;
  const has = (key: string): boolean => key in annotations;
  if (
    ['acquireTime', 'renewTime'].every(has) ||
    (name.endsWith('-config') && has('initialize')) ||
    (/-(leader|sync|failover)$/.test(name) && patroniRoles.some(has))
  )
    return 'Patroni';
  const isFlink = labels['type'] === 'flink-native-kubernetes' && /-(config-map|leader)$/.test(name);
  return isFlink ? 'Flink' : undefined;
}

export const programState: DataGuard = {
  refuse({ now, wanted }, { list }) {
    // Patroni empties some of its objects, so only the earlier version may show whose they are.
    const program = now && (programOf(now) ?? programOf(wanted));
    // Members that have no volumes start empty, and would wait forever for the database that the state describes.
    if (program === 'Patroni' && !wanted && !list(PersistentVolumeClaim)?.length) return undefined;
    return program && `${program} records the state of its present data in it`;
  },
  // A replica that finds its name in an old lock promotes itself, and the other members then discard newer commits.
  amend({ now, wanted }) {
    if (now || !wanted || programOf(wanted) !== 'Patroni') return undefined;
    const annotations = { ...wanted.metadata.annotations };
    if (!patroniRoles.some((key) => key in annotations)) return undefined;
    for (const key of patroniRoles) delete annotations[key];
    return {
      object: { ...wanted, metadata: { ...wanted.metadata, annotations } },
      note: 'it comes back without the names of members, so that Patroni elects a primary by their present data',
    };
  },
};

/** A template's passwords and values last as long as its volumes. Its own rollback may change the values. */
export const templateData: DataGuard = {
  refuse({ now, wanted }, { restore }) {
    const application = isOf(now, ConfigMap, Secret) ? now?.metadata.labels?.[dataOfLabel] : undefined;
    const isLost = !wanted || restore || (isOf(now, Secret) && !sameJson(now?.['data'], wanted['data']));
    return application && isLost ? `the data of application ${application} needs it` : undefined;
  },
};

export function secretsOfVolume({ spec = {} }: AnyObject): { namespace: string; name: string }[] {
  const sourceFields = Object.values(spec).filter(isJsonObject).flatMap(Object.entries);
  return sourceFields
    .filter(([field, value]) => /secretRef$/i.test(field) && value)
    .map(([, value]) => value);
}

/** A restore asks about every Secret, so each list of volumes is indexed once. */
const volumesBySecret = new WeakMap<object, Map<string, string>>();

function volumeMountedWith(secret: KubeObject, volumes: readonly AnyObject[] = []): string | undefined {
  const entries = (volume: AnyObject): [string, string][] =>
    secretsOfVolume(volume).map((metadata) => [keyOf({ metadata }), volume.metadata.name]);
  return getOrCreate(volumesBySecret, volumes, () => new Map(volumes.flatMap(entries))).get(keyOf(secret));
}

/** An undo or a rollback may change such a Secret, because that is how a user takes back a wrong credential. */
export const storageSecret: DataGuard = {
  refuse({ now, wanted }, { list, restore }) {
    if (!now || !isOf(now, Secret) || (wanted && !restore)) return undefined;
    const { namespace, name } = now.metadata;
    const question = 'whether stored data needs the Secret';
    const volume = volumeMountedWith(now, list(PersistentVolume, question));
    if (volume) return `PersistentVolume ${volume} is mounted with it`;
    if (namespace !== systemNamespace) return undefined;
    // The Secret of a deleted BackupTarget may hold the only copy of the password.
    if (name.startsWith('backup-target-')) return 'it holds the password of a backup target';
    const target = list(BackupTarget, question)?.find(({ spec }) => spec.secretName === name);
    if (target) return `it holds the password of BackupTarget ${target.metadata.name}`;
    const copies = list(Task, question)?.filter(isDataTask);
    const task = copies?.find(({ spec }) => referencedNames(spec, 'Secret').includes(name));
    return task && `task ${task.metadata.name} uses it to copy data`;
  },
};

/** The data can outlive its PersistentVolume, so the key stays even if no volume names it. */
export const volumeKey: DataGuard = {
  refuse({ now, wanted }) {
    const volume = now?.['data'] && isOf(now, Secret) ? volumeNameOfKey(now.metadata) : undefined;
    const isLost = !sameJson(now?.['data'], wanted?.['data']);
    return volume && isLost ? `it holds the key of the encrypted volume ${volume}` : undefined;
  },
};

export const backupPassword: DataGuard = {
  refuse({ now, wanted }, { list }) {
    if (now?.metadata.namespace !== systemNamespace || !isOf(now, Secret)) return undefined;
    const [present, next] = [now, wanted ?? {}].map((one) =>
      valueAt(one, `data.${targetSecretKeys.password}`),
    );
    if (!present || present === next) return undefined;
    const target = list(BackupTarget, 'whether backups need the replaced password')?.find(
      (one) => one.spec.secretName === now.metadata.name && hasWorkingPassword(one),
    );
    return target && `its present password opens the backups in backuptarget/${target.metadata.name}`;
  },
};

export function isSharedStoragePart({ metadata: { namespace, name, labels } }: KubeObject): boolean {
  const partNames = [sharedStorage.name, `${sharedStorage.name}-join`, `gantry:${sharedStorage.name}`];
  const hasRole = labels?.[roleLabel] !== undefined;
  if (namespace === undefined) return hasRole || name === `gantry:${sharedStorage.name}`;
  return namespace === sharedStorage.namespace && (hasRole || partNames.includes(name));
}

/**
 * Earlier settings may name other monitors and nodes, and the operator would then delete data. An undo or a rollback may
 * change the other parts, because that is how a user gets overwritten keys back.
 */
export const sharedStorageParts: DataGuard = {
  refuse({ now, wanted }) {
    if (!now || !isSharedStoragePart(now)) return undefined;
    if (isOf(now, ConfigMap))
      return "it lists the present monitors of shared storage; use 'gantry storage' to change it";
    return wanted ? undefined : 'the data of shared storage needs it';
  },
};

function imagesOf(workload: AnyObject): (string | undefined)[] {
  const containers = valueAt(workload, 'spec.template.spec.containers');
  return Array.isArray(containers) ? containers.map((one) => one?.image) : [];
}

/** Only warns, because a tag does not say whether the data format differs, and a broken image must be able to go back. */
export const earlierImage: DataGuard = {
  warn({ now, wanted }) {
    if (!now || !wanted || !claimTemplatesOf(now).some((one) => one?.metadata?.labels?.[dataOfLabel]))
      return undefined;
    const present = imagesOf(now);
    const image = imagesOf(wanted).find((one, index) => one !== present[index]);
    return (
      image &&
      `${now.kind} ${now.metadata.name} returns to the image ${image}, which may refuse or damage data that a newer version has written; if so, return to the newer image or restore a backup`
    );
  },
};
