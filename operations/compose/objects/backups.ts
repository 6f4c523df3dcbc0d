/** Turns `x-gantry.backup` of a service into a VolumeBackupSchedule for the claims that the service writes to. */
import type { Project } from '../file/project.ts';
import type { ComposeService } from '../file/service.ts';
import type { Claims } from './claims.ts';
import { type ComposeObject, composeObject, labelsOf, objectName, projectLabel } from './compose-object.ts';

/** Label on PersistentVolumeClaim, set by the Compose converter. The claim's name, for a backup schedule to select. */
const claimLabel = 'compose.gantry.dev/claim';

/** Returns the project's claims, with labels on those that a schedule selects. */
export function labeledClaims({ services }: Project, claims: Claims): ComposeObject[] {
  const selected = services.flatMap((service) => backedUpClaims(service, claims));
  return claims.objects.map(({ at, object }) => {
    const { name, labels } = object.metadata;
    if (!selected.includes(name)) return { at, object };
    const metadata = { ...object.metadata, labels: { ...labels, [claimLabel]: name } };
    return { at, object: { ...object, metadata } };
  });
}

export function backupObjects(service: ComposeService, project: Project, claims: Claims): ComposeObject[] {
  const { backup, fields } = service.extension;
  if (!backup || !fields.backup) return [];
  const written = service.mounts.filter(
    ({ type, readOnly }) => !readOnly && ['bind', 'volume'].includes(type),
  );
  if (written.length === 0)
    throw fields.backup.error('the service writes to no volume; add the path of its data to volumes');
  const values = backedUpClaims(service, claims);
  for (const mount of written)
    if (!values.includes(claims.names.get(mount) ?? ''))
      project.warn(mount.at, 'is not backed up, because it is not a volume that this project creates');
  if (values.length === 0) return [];
  const claimSelector = {
    matchLabels: { [projectLabel]: project.name },
    matchExpressions: [{ key: claimLabel, operator: 'In', values }],
  };
  return [
    composeObject(fields.backup, {
      apiVersion: 'gantry.dev/v1',
      kind: 'VolumeBackupSchedule',
      metadata: { name: objectName(service.name), labels: labelsOf(project, service) },
      // The service's receivers also learn of failed backups, unless the backup names its own.
      spec: {
        ...(service.extension.notify && { notify: service.extension.notify }),
        ...backup,
        claimSelector,
      },
    }),
  ];
}

function backedUpClaims({ extension, mounts }: ComposeService, { names, objects }: Claims): string[] {
  if (!extension.backup) return [];
  return objects
    .map(({ object }) => object.metadata.name)
    .filter((name) => mounts.some((mount) => !mount.readOnly && names.get(mount) === name));
}
