/** Creates the Upload objects of a packed directory that the namespace does not have yet. */
import { Upload } from '../../api/kinds/resources.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import type { KubeObject } from '../../api/meta/object-meta.ts';
import { collectionPath } from '../../client/resource-path.ts';
import type { NamespaceScope } from '../objects/task-name.ts';
import type { PackedUpload, UploadPart } from './pack-upload.ts';

export interface UploadProgress {
  sentBytes: number;
  /** The compressed size of the parts that the cluster lacked. */
  missingBytes: number;
}

interface Destination extends NamespaceScope {
  signal?: AbortSignal;
}

const metadataOnly = 'application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1';

/** Returns the number of bytes sent. */
export async function sendUpload(
  { client, namespace, signal }: Destination,
  { objects }: PackedUpload,
  onProgress: (progress: UploadProgress) => void = () => {},
): Promise<number> {
  const list = await client.raw(collectionPath(Upload, namespace), { accept: metadataOnly, signal });
  const stored = new Set((list as { items: KubeObject[] }).items.map(({ metadata }) => metadata.name));
  const missing = objects.filter(({ name }) => !stored.has(name));
  const missingBytes = missing.reduce((sum, part) => sum + bytesOf(part), 0);
  let sentBytes = 0;
  for (const part of missing) {
    onProgress({ sentBytes, missingBytes });
    const content = 'data' in part ? { data: part.data.toString('base64') } : { parts: part.parts };
    await client
      .create(Upload, { metadata: { namespace, name: part.name }, ...content }, { signal })
      .catch(undefinedIf('AlreadyExists'));
    sentBytes += bytesOf(part);
  }
  return sentBytes;
}

const bytesOf = (part: UploadPart): number => ('data' in part ? part.data.length : 0);
