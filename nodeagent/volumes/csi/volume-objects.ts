/** Reads the API objects whose contents the agent passes to a CSI driver. */
import { Secret, VolumeAttachment } from '../../../api/kinds/resources.ts';
import {
  attachmentName,
  type CsiVolumeId,
  type SecretReference,
} from '../../../api/kinds/storage/csi-volumes.ts';
import { undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { Client } from '../../../client/client.ts';
import { mapValues } from '../../../lib/maps.ts';

export async function readSecrets(
  client: Client,
  reference: SecretReference | undefined,
): Promise<Record<string, string>> {
  if (!reference) return {};
  const { data = {} } = await client.get(Secret, reference);
  return mapValues(data, (value) => Buffer.from(value, 'base64').toString());
}

export type AttachmentState =
  { publishContext: Record<string, string> } | { problem: string; hasFailed?: boolean };

export async function readAttachment(
  client: Client,
  volume: CsiVolumeId,
  node: string,
): Promise<AttachmentState> {
  const name = attachmentName(volume, node);
  const attachment = await client.get(VolumeAttachment, { name }).catch(undefinedIfNotFound);
  if (!attachment) return { problem: `the volume is not attached to node ${node} yet` };
  if (attachment.metadata.deletionTimestamp !== undefined)
    return { problem: `the volume is still being detached from node ${node}` };
  const { attached, attachmentMetadata = {}, attachError } = attachment.status ?? {};
  if (attached) return { publishContext: attachmentMetadata };
  return {
    hasFailed: attachError !== undefined,
    problem: attachError
      ? `the driver failed to attach the volume to node ${node}: ${attachError.message}`
      : `the driver has not attached the volume to node ${node}; check that its external-attacher runs`,
  };
}
