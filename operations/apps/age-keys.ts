/** The age keys with which the deployers of a namespace decrypt the secrets in a repository. */
import { Secret } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIf, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { Client, ObjectKey } from '../../client/client.ts';

/** The key of the Secret. Its value is an identity file, as `age-keygen` writes it. */
const identitiesKey = 'keys.txt';

/** Returns the private keys, newest last. The list is empty if the Secret does not exist. */
export async function readIdentities(client: Client, key: ObjectKey): Promise<string[]> {
  const secret = await client.get(Secret, key).catch(undefinedIfNotFound);
  return (
    Buffer.from(secret?.data?.[identitiesKey] ?? '', 'base64')
      .toString()
      .match(/AGE-SECRET-KEY-[A-Z0-9-]+/g) ?? []
  );
}

/** Returns the public key, after creating the Secret if it does not exist. */
export async function ensureRecipient(client: Client, key: ObjectKey): Promise<string> {
  const { generateX25519Identity, identityToRecipient } = await import('age-encryption');
  if ((await readIdentities(client, key)).length === 0) {
    const stringData = { [identitiesKey]: `${await generateX25519Identity()}\n` };
    await client.create(Secret, { metadata: key, stringData }).catch(undefinedIf('AlreadyExists'));
  }
  const identity = (await readIdentities(client, key)).at(-1);
  if (identity === undefined)
    throw new ApiError('Conflict', `secret/${key.name} has no age key under ${identitiesKey}`);
  return identityToRecipient(identity);
}
