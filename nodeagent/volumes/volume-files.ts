/** Computes the files of ConfigMap, Secret, downward API and projected volumes. */
import type { DownwardItem } from '../../api/kinds/tasks/task-downward.ts';
import type { ProjectedSource } from '../../api/kinds/tasks/volume-types/file-sources.ts';
import { undefinedIfNotFound } from '../../api/meta/api-error.ts';
import { fieldValue, resourceValue } from '../hooks/downward-values.ts';
import type { NodeFacts } from '../node/node-facts.ts';
import type { TaskRecord } from '../task/task-record.ts';
import { type ConfigData, type ConfigKind, formatConfigRef } from './config-source.ts';
import { type ProjectedFile, projectedFiles } from './projected-files.ts';

export interface FileSources {
  node: NodeFacts;
  record: TaskRecord;
  /** Returns the data of a ConfigMap or Secret. Throws if it does not exist and is not optional. */
  config(kind: ConfigKind, name: string, optional?: boolean): Promise<ConfigData>;
}

export interface FileVolume {
  name: string;
  sources: readonly ProjectedSource[];
  defaultMode: number;
}

/** Reports whether the volume contains Secrets, tokens or private keys, and so must be stored in memory only. */
export function holdsSecrets({ sources }: Pick<FileVolume, 'sources'>): boolean {
  return sources.some((source) => source.secret ?? source.serviceAccountToken ?? source.podCertificate);
}

/** Without limits, a volume could list one large ConfigMap a thousand times, and the agent would write every copy. */
const maxMebibytes = 32;
const maxFiles = 50_000;

/** Returns a volume's files. Throws if a required object or key is missing, or if the files exceed the limits. */
export async function volumeFiles(volume: FileVolume, from: FileSources): Promise<ProjectedFile[]> {
  const files: ProjectedFile[] = [];
  let bytes = 0;
  for await (const part of partsOf(volume, from)) {
    for (const file of part) {
      bytes += file.content.length;
      if (files.push(file) > maxFiles || bytes > maxMebibytes * 1024 ** 2)
        throw new Error(
          `volume ${JSON.stringify(volume.name)} has more than ${maxFiles} files or ${maxMebibytes} MiB; list fewer items or sources`,
        );
    }
  }
  return lastOfEach(files);
}

async function* partsOf(
  { sources, defaultMode }: FileVolume,
  from: FileSources,
): AsyncGenerator<Iterable<ProjectedFile>> {
  for (const source of sources) {
    for (const kind of ['configMap', 'secret'] as const) {
      const projection = source[kind];
      if (!projection) continue;
      const data = await from.config(kind, projection.name, projection.optional);
      yield projectedFiles(data, { ...projection, defaultMode }, formatConfigRef(kind, projection.name));
    }
    yield downwardFiles(source.downwardAPI?.items ?? [], defaultMode, from);
    if (source.serviceAccountToken) yield [await tokenFile(source.serviceAccountToken, defaultMode, from)];
    yield await certificateFiles(source, defaultMode, from);
  }
}

async function tokenFile(
  { path, ...requested }: NonNullable<ProjectedSource['serviceAccountToken']>,
  mode: number,
  { node, record }: FileSources,
): Promise<ProjectedFile> {
  if (!node.apiAccess) throw new Error('service account tokens are not available on this node');
  return { path, mode, content: Buffer.from(await node.apiAccess.token(record, requested)) };
}

async function certificateFiles(
  { podCertificate, clusterTrustBundle }: ProjectedSource,
  mode: number,
  { node, record }: FileSources,
): Promise<ProjectedFile[]> {
  if (!podCertificate && !clusterTrustBundle) return [];
  if (!node.certificates)
    throw new Error('podCertificate and clusterTrustBundle volumes are not available on this node');
  if (clusterTrustBundle) {
    const { path, signerName, optional = false } = clusterTrustBundle;
    const pem = await node.certificates.root(record, signerName).catch((error: unknown) => {
      if (optional) return undefinedIfNotFound(error);
      throw error;
    });
    return pem === undefined ? [] : [{ path, mode, content: Buffer.from(pem) }];
  }
  const { credentialBundlePath, keyPath, certificateChainPath, ...requested } = podCertificate!;
  const { keyPem, certPem } = await node.certificates.credential(record, requested);
  const texts: [string | undefined, string][] = [
    [credentialBundlePath, `${keyPem.trim()}\n${certPem}`],
    [keyPath, keyPem],
    [certificateChainPath, certPem],
  ];
  return texts.flatMap(([path, text]) => (path ? [{ path, mode, content: Buffer.from(text) }] : []));
}

function* downwardFiles(
  items: readonly DownwardItem[],
  defaultMode: number,
  { node, record }: FileSources,
): Generator<ProjectedFile> {
  for (const { path, fieldRef, resourceFieldRef, mode = defaultMode } of items) {
    const text = fieldRef
      ? fieldValue(fieldRef, record, node)
      : resourceValue(resourceFieldRef ?? { resource: '' }, record, { node });
    yield { path, mode, content: Buffer.from(text) };
  }
}

/** Deduplicates files by path. The last source wins. */
function lastOfEach(files: readonly ProjectedFile[]): ProjectedFile[] {
  return [...new Map(files.map((file) => [file.path, file])).values()];
}
