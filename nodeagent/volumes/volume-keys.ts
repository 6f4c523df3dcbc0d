/**
 * Creates, reads and deletes the keys of this node's encrypted volumes. Each is a Secret in kube-system, which the API
 * server encrypts in its store. The agent keeps no copy.
 *
 * Invariant: a key is in the store before it encrypts anything, and is deleted only after its volume's data.
 */
import { randomBytes } from 'node:crypto';
import { systemNamespace } from '../../api/kinds/names.ts';
import { Secret } from '../../api/kinds/resources.ts';
import {
  volumeKeyBytes,
  volumeKeyField,
  volumeKeyName,
  volumeKeyType,
} from '../../api/kinds/storage/encrypted-volume.ts';
import { hasReason, undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { withApiTimeout } from './api-timeout.ts';

export interface VolumeKeysOptions {
  node: string;
  client: Pick<Client, 'get' | 'create' | 'delete'>;
  clock: Clock;
}

/** The API server did not answer the request for a key, which says nothing about the key or the data. */
export class KeyUnavailable extends Error {}

export class VolumeKeys {
  readonly #options: VolumeKeysOptions;

  constructor(options: VolumeKeysOptions) {
    this.#options = options;
  }

  /** Returns the key for a volume that has no image yet. An earlier attempt may have stored it already. */
  async create(volume: string): Promise<Buffer> {
    const { client, clock } = this.#options;
    const data = { [volumeKeyField]: randomBytes(volumeKeyBytes).toString('base64') };
    const secret = { metadata: this.#secretOf(volume), type: volumeKeyType, data };
    const created = await withApiTimeout(clock, client.create(Secret, secret)).catch(
      undefinedIf('AlreadyExists'),
    );
    return created ? keyIn(created) : this.read(volume);
  }

  async read(volume: string): Promise<Buffer> {
    const { client, clock } = this.#options;
    const key = this.#secretOf(volume);
    const secret = await withApiTimeout(clock, client.get(Secret, key)).catch((error: unknown) => {
      const subject = `its key, the Secret ${key.namespace}/${key.name},`;
      if (hasReason(error, 'NotFound'))
        throw new Error(
          `${subject} does not exist; the data is intact, and returns when an administrator restores that Secret`,
        );
      const Failure = hasReason(error, 'InternalError') ? Error : KeyUnavailable;
      throw new Failure(`${subject} cannot be read: ${messageOf(error)}`);
    });
    return keyIn(secret);
  }

  async remove(volume: string): Promise<void> {
    await this.#options.client.delete(Secret, this.#secretOf(volume)).catch(undefinedIfNotFound);
  }

  #secretOf(volume: string): { namespace: string; name: string } {
    return { namespace: systemNamespace, name: volumeKeyName(volume, this.#options.node) };
  }
}

function keyIn({ metadata, data }: Secret): Buffer {
  const key = Buffer.from(data?.[volumeKeyField] ?? '', 'base64');
  if (key.length === volumeKeyBytes) return key;
  throw new Error(
    `the Secret ${metadata.namespace}/${metadata.name} holds no key of ${volumeKeyBytes} bytes`,
  );
}
