/** Schemas and validation that the `configMap`, `secret`, `downwardAPI` and `projected` volume types share. */
import type { Static, TObject } from 'typebox';
import type { Cause } from '../../../meta/api-error.ts';
import { configKeyError, dnsSubdomainError, isRelativePath } from '../../../meta/names.ts';
import { requiredValue } from '../../causes.ts';
import {
  closedObject,
  count,
  describedObject,
  flag,
  list,
  optional,
  text,
  withDefault,
} from '../../shapes.ts';
import { certificateFiles, credentialFields } from '../projected-credentials.ts';
import { type DownwardItem, downwardItemsShape, validateDownwardItems } from '../task-downward.ts';

const fileMode = (description: string) => count(description, { maximum: 0o777 });

const itemsField = {
  items: optional(
    list(
      closedObject({
        key: text('The key whose value is written to the file.'),
        path: text('The path of the file for this key, relative to the mount point.'),
        mode: optional(fileMode('The permission bits of the file. Defaults to defaultMode.')),
      }),
      'The keys to project, and the path of each. If unset, every key becomes a file of the same name.',
    ),
  ),
};
export const modeField = {
  defaultMode: withDefault(fileMode('The default permission bits of the files.'), 0o644),
};
const optionalField = {
  optional: optional(
    flag('If true, the task starts even if the object or one of the listed keys does not exist.'),
  ),
};
export const projectionFields = { ...itemsField, ...modeField, ...optionalField };

const projectedObject = (description: string) =>
  optional(
    describedObject(description, {
      name: text('The name of the ConfigMap or Secret.'),
      ...itemsField,
      ...optionalField,
    }),
  );

export const projectedSourceShape = closedObject({
  configMap: projectedObject('Projects the keys of a ConfigMap as files.'),
  secret: projectedObject('Projects the keys of a Secret as files.'),
  downwardAPI: optional(
    describedObject('Projects fields and resources of the task as files (the downward API).', {
      items: optional(downwardItemsShape),
    }),
  ),
  ...credentialFields,
});

export type ProjectedSource = Static<typeof projectedSourceShape>;
export type Projection = Static<TObject<typeof projectionFields>>;

export function validateProjectedSource(source: ProjectedSource, path: string): Cause[] {
  const given = Object.values(source).filter((each) => each !== undefined).length;
  if (given > 1) return [{ field: path, message: `must specify only one source, but has ${given}` }];
  const { configMap, secret, downwardAPI, serviceAccountToken, podCertificate, clusterTrustBundle } = source;
  if (podCertificate) {
    const files = certificateFiles(podCertificate);
    const at = `${path}.podCertificate`;
    return files.length === 0
      ? [requiredValue(at, 'specify at least one of credentialBundlePath, keyPath and certificateChainPath')]
      : files.flatMap(([field, file]) => pathCauses(file, `${at}.${field}`));
  }
  if (clusterTrustBundle) return pathCauses(clusterTrustBundle.path, `${path}.clusterTrustBundle.path`);
  if (serviceAccountToken) return pathCauses(serviceAccountToken.path, `${path}.serviceAccountToken.path`);
  if (downwardAPI) return validateDownward(downwardAPI.items ?? [], `${path}.downwardAPI.items`);
  const at = `${path}.${configMap ? 'configMap' : 'secret'}`;
  const object = configMap ?? secret;
  return object ? validateProjection(object, object.name, { path: at, field: 'name' }) : [];
}

export function validateDownward(items: readonly DownwardItem[], path: string): Cause[] {
  const paths = items.flatMap((item, index) => pathCauses(item.path, `${path}[${index}].path`));
  return [...paths, ...validateDownwardItems(items, path)];
}

/**
 * Validates a file path within a volume. Names that start with two dots are reserved for the node agent,
 * which uses them to update the volume's content atomically.
 */
function pathCauses(path: string, field: string): Cause[] {
  return isRelativePath(path) && !path.startsWith('..')
    ? []
    : [{ field, message: "must be a relative path, and must not contain or start with '..'" }];
}

export function validateProjection(
  { items = [] }: Pick<Projection, 'items'>,
  name: string,
  { path, field }: { path: string; field: string },
): Cause[] {
  const problem = dnsSubdomainError(name);
  const causes: Cause[] = problem ? [{ field: `${path}.${field}`, message: problem }] : [];
  const taken = new Set<string>();
  for (const [index, item] of items.entries()) {
    const at = `${path}.items[${index}]`;
    const keyProblem = configKeyError(item.key);
    if (keyProblem) causes.push({ field: `${at}.key`, message: keyProblem });
    const pathProblems = pathCauses(item.path, `${at}.path`);
    if (pathProblems.length > 0) causes.push(...pathProblems);
    else if (taken.has(item.path))
      causes.push({ field: `${at}.path`, message: 'must be unique; another item has the same path' });
    taken.add(item.path);
  }
  return causes;
}
