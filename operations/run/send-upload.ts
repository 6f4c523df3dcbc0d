/** Creates the Upload objects of a packed directory that the namespace does not have yet. */

import { Upload } from '../../api/kinds/resources.ts';
import { undefinedIf } from '../../api/meta/api-error.ts';
import { listMetadata } from '../objects/list-metadata.ts';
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

/** Returns the number of bytes sent. */
export async function sendUpload(
  { client, namespace, signal }: Destination,
  { objects }: PackedUpload,
  onProgress: (progress: UploadProgress) => void = () => {},
): Promise<number> {
  const list = await listMetadata(client, Upload, { namespace, signal });
  const stored = new Set(list.items.map(({ metadata }) => metadata.name));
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
