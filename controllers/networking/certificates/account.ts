/**
 * Manages the cluster's ACME account. The account key is stored in a Secret in kube-system. Switching to
 * another ACME server generates a new key.
 */
import { acmeRecord } from '../../../api/kinds/certificates/certificate-names.ts';
import { systemNamespace } from '../../../api/kinds/names.ts';
import { Secret } from '../../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import type { ReconcileContext } from '../../../client/controller.ts';
import { AcmeClient } from './acme/acme-client.ts';
import type { AcmeSettings } from './settings.ts';
import { newKey } from './signing-request.ts';

type Context = Pick<ReconcileContext, 'client' | 'clock' | 'signal'>;

const accountSecret = { namespace: systemNamespace, name: 'gantry-acme-account' } as const;
/** The type of the Secret that holds the key of the cluster's ACME account. */
const accountType = 'gantry.dev/acme-account';

interface Account {
  /** The account's P-256 private key in PEM format. */
  key: string;
  directory: string;
  /** The account URL that the ACME server assigned. Empty until the account is registered. */
  url: string;
  /** The registration settings last sent to the ACME server, as JSON. Used to detect changes. */
  told: string;
}

export class AcmeAccounts {
  /**
   * The pending promise while the ACME account is being loaded or created. Concurrent certificate orders wait
   * for the same promise, so that only one account is created.
   */
  #opening: Promise<Account> | undefined;

  /**
   * Returns an ACME client without registering the account or contacting the ACME server. The client can
   * still compute the account key's thumbprint, which the ingress proxies need to respond to HTTP-01
   * challenges.
   */
  async clientFor(settings: AcmeSettings, context: Context): Promise<AcmeClient> {
    return clientOf(await this.#open(settings, context), settings, context);
  }

  /**
   * Returns a client for the ACME account. Registers the account first if necessary. Throws AcmeError or
   * ApiError.
   */
  async registered(settings: AcmeSettings, context: Context): Promise<AcmeClient> {
    const account = await this.#open(settings, context);
    const told = serializeRegistration(settings);
    const client = clientOf(account, settings, context);
    if (account.url && account.told === told) return client;
    const { email, agreesToTerms, bindingKeyId } = settings;
    const binding = bindingKeyId ? { keyId: bindingKeyId, key: await bindingKey(context.client) } : undefined;
    const url = await client.register({ email, agreesToTerms, binding });
    await save({ ...account, url, told }, context.client);
    return client;
  }

  /**
   * Clears the account URL, for when the ACME server has lost the account. The next attempt registers again
   * with the same key.
   */
  async forget({ client }: Pick<Context, 'client'>): Promise<void> {
    const known = read(await client.get(Secret, accountSecret).catch(undefinedIfNotFound));
    if (known) await save({ ...known, url: '' }, client);
  }

  async #open(settings: AcmeSettings, { client }: Context): Promise<Account> {
    this.#opening ??= openAccount(settings.directory, client).finally(() => {
      this.#opening = undefined;
    });
    return this.#opening;
  }
}

function clientOf(
  { key, url }: Account,
  { directory, ca }: AcmeSettings,
  { clock, signal }: Context,
): AcmeClient {
  return new AcmeClient({ directory, ca, accountKey: key, account: url || undefined, clock, signal });
}

async function openAccount(directory: string, client: Context['client']): Promise<Account> {
  const known = read(await client.get(Secret, accountSecret).catch(undefinedIfNotFound));
  if (known?.directory === directory) return known;
  const made = { key: await newKey(), directory, url: '', told: '' };
  await save(made, client);
  return made;
}

function read(secret: Secret | undefined): Account | undefined {
  if (!secret) return undefined;
  if (secret.type !== accountType)
    throw new ApiError(
      'Conflict',
      `Secret ${accountSecret.namespace}/${accountSecret.name} is reserved for the ACME account, but is not of type ${accountType}; delete it`,
    );
  const text = (name: string): string => Buffer.from(secret.data?.[name] ?? '', 'base64').toString();
  const [key = '', directory = '', url = '', told = ''] = ['key', 'directory', 'url', 'told'].map(text);
  return key ? { key, directory, url, told } : undefined;
}

async function save(account: Account, client: Context['client']): Promise<void> {
  const data = Object.fromEntries(
    Object.entries(account).map(([name, text]) => [name, Buffer.from(text).toString('base64')]),
  );
  const body = { apiVersion: 'v1', kind: Secret.kind, metadata: accountSecret, type: accountType, data };
  await client.patch(Secret, accountSecret, {
    type: 'apply',
    body,
    fieldManager: 'gantry-certificates',
    force: true,
  });
}

const serializeRegistration = ({ email = '', agreesToTerms, bindingKeyId = '' }: AcmeSettings): string =>
  JSON.stringify([email, agreesToTerms, bindingKeyId]);

async function bindingKey(client: Context['client']): Promise<string> {
  const secret = await client.get(Secret, acmeRecord).catch(undefinedIfNotFound);
  const key = Buffer.from(secret?.data?.['eab-key'] ?? '', 'base64')
    .toString()
    .trim();
  if (/^[\w-]+=*$/.test(key)) return key;
  throw new ApiError(
    'BadRequest',
    `eab-key-id is set, so Secret ${acmeRecord.namespace}/${acmeRecord.name} must contain the base64url-encoded external account binding key in "eab-key"`,
  );
}
