/**
 * The files of volumes that the agent writes: ConfigMaps, Secrets, what a task is told of itself, and several of
 * them in one (`projected`).
 */
import type { DownwardItem } from '../../api/kinds/tasks/task-downward.ts';
import type { ProjectedSource, Projection, Volume } from '../../api/kinds/tasks/task-volumes.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { fieldValue, resourceValue } from '../hooks/downward-values.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { type ConfigData, type ConfigKind, shownConfig } from './config-source.ts';
import { type ProjectedFile, projectedFiles } from './projected-files.ts';

export interface FileSources {
  node: NodeFacts;
  record: TaskRecord;
  /** Throws an Error when the object is not there and has to be. */
  config(kind: ConfigKind, name: string, optional?: boolean): Promise<ConfigData>;
}

/** Whether the agent writes its files; they cannot be written by anybody else. */
export function isWrittenByAgent({ configMap, secret, downwardAPI, projected }: Volume): boolean {
  return [configMap, secret, downwardAPI, projected].some((source) => source !== undefined);
}

/** Secrets are in memory only. */
export function holdsSecrets({ secret, projected }: Volume): boolean {
  const isSecret = projected?.sources.some(
    (source) => source.secret ?? source.serviceAccountToken ?? source.podCertificate,
  );
  return secret !== undefined || (isSecret ?? false);
}

/** Whether a task runs without what is to be in it. */
export function isOptional({ configMap, secret, projected }: Volume): boolean {
  if (projected) return projected.sources.some(({ configMap, secret }) => (configMap ?? secret)?.optional);
  return (configMap ?? secret)?.optional ?? false;
}

/** For who asks for a file that the volume does not have. */
export function missingFile({ name, configMap, secret }: Volume, path: string): string {
  const file = JSON.stringify(path);
  if (configMap && !configMap.items) return `${shownConfig('configMap', configMap.name)} has no key ${file}`;
  if (secret && !secret.items) return `${shownConfig('secret', secret.secretName)} has no key ${file}`;
  return `volume ${JSON.stringify(name)} has no file ${file}`;
}

/** Throws an Error that says what is missing. */
export async function volumeFiles(volume: Volume, from: FileSources): Promise<ProjectedFile[]> {
  const { configMap, secret, downwardAPI, projected } = volume;
  const filesOf = async (
    kind: ConfigKind,
    name: string,
    projection: Projection,
  ): Promise<ProjectedFile[]> => {
    const data = await from.config(kind, name, projection.optional);
    return projectedFiles(data, projection, shownConfig(kind, name));
  };
  if (secret) return filesOf('secret', secret.secretName, secret);
  if (configMap) return filesOf('configMap', configMap.name, configMap);
  if (downwardAPI) return downwardFiles(downwardAPI.items ?? [], downwardAPI.defaultMode, from);
  const { sources, defaultMode } = projected ?? { sources: [], defaultMode: 0 };
  const files: ProjectedFile[] = [];
  for (const source of sources) {
    for (const kind of ['configMap', 'secret'] as const) {
      const projection = source[kind];
      if (projection) files.push(...(await filesOf(kind, projection.name, { ...projection, defaultMode })));
    }
    files.push(...downwardFiles(source.downwardAPI?.items ?? [], defaultMode, from));
    if (source.serviceAccountToken)
      files.push(await tokenFile(source.serviceAccountToken, defaultMode, from));
    files.push(...(await certificateFiles(source, defaultMode, from)));
  }
  return lastOfEach(files);
}

async function tokenFile(
  { path, ...wish }: NonNullable<ProjectedSource['serviceAccountToken']>,
  mode: number,
  { node, record }: FileSources,
): Promise<ProjectedFile> {
  if (!node.apiAccess) throw new Error('this node has no tokens of service accounts');
  return { path, mode, content: Buffer.from(await node.apiAccess.token(record, wish)) };
}

async function certificateFiles(
  { podCertificate, clusterTrustBundle }: ProjectedSource,
  mode: number,
  { node, record }: FileSources,
): Promise<ProjectedFile[]> {
  if (!podCertificate && !clusterTrustBundle) return [];
  if (!node.certificates) throw new Error('this node has no certificates for tasks');
  if (clusterTrustBundle) {
    const { path, signerName, optional = false } = clusterTrustBundle;
    const pem = await node.certificates.root(record, signerName).catch((error: unknown) => {
      if (optional) return undefinedIfNotFound(error);
      throw error;
    });
    return pem === undefined ? [] : [{ path, mode, content: Buffer.from(pem) }];
  }
  const { credentialBundlePath, keyPath, certificateChainPath, ...wish } = podCertificate!;
  const { keyPem, certPem } = await node.certificates.credential(record, wish);
  const texts: [string | undefined, string][] = [
    [credentialBundlePath, `${keyPem.trim()}\n${certPem}`],
    [keyPath, keyPem],
    [certificateChainPath, certPem],
  ];
  return texts.flatMap(([path, text]) => (path ? [{ path, mode, content: Buffer.from(text) }] : []));
}

function downwardFiles(
  items: readonly DownwardItem[],
  defaultMode: number,
  { node, record }: FileSources,
): ProjectedFile[] {
  return items.map(({ path, fieldRef, resourceFieldRef, mode = defaultMode }) => {
    const text = fieldRef
      ? fieldValue(fieldRef, record, node)
      : resourceValue(resourceFieldRef ?? { resource: '' }, record, { node });
    return { path, mode, content: Buffer.from(text) };
  });
}

/** What two sources put at one path, the later of them wins. */
function lastOfEach(files: readonly ProjectedFile[]): ProjectedFile[] {
  return [...new Map(files.map((file) => [file.path, file])).values()];
}
