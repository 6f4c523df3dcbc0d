/** The cluster's account with an ACME authority. Its key lies in a Secret of kube-system; another authority gets another key. */
import { acmeRecord } from '../../api/kinds/certificates/certificate-names.ts';
import { systemNamespace } from '../../api/kinds/names.ts';
import { Secret } from '../../api/kinds/resources.ts';
import { ApiError, undefinedIfNotFound } from '../../api/meta/api-error.ts';
import type { ReconcileContext } from '../../client/controller.ts';
import { AcmeClient } from './acme/acme-client.ts';
import type { AcmeSettings } from './settings.ts';
import { newKey } from './signing-request.ts';

type Context = Pick<ReconcileContext, 'client' | 'clock' | 'signal'>;

const accountSecret = { namespace: systemNamespace, name: 'gantry-acme-account' } as const;
const accountType = 'gantry.dev/acme-account';

interface Account {
  /** PEM, P-256. */
  key: string;
  directory: string;
  /** As the authority calls it; empty until it knows it. */
  url: string;
  /** What it was told of us. */
  told: string;
}

export class Accounts {
  /** Several certificates at once have one account. */
  #opening: Promise<Account> | undefined;

  /** Says nothing to anybody yet: by this alone do proxies answer for it. */
  async clientFor(settings: AcmeSettings, context: Context): Promise<AcmeClient> {
    return clientOf(await this.#open(settings, context), settings, context);
  }

  /** One that the authority knows. Throws Refusal, or ApiError. */
  async registered(settings: AcmeSettings, context: Context): Promise<AcmeClient> {
    const account = await this.#open(settings, context);
    const told = toldOf(settings);
    const client = clientOf(account, settings, context);
    if (account.url && account.told === told) return client;
    const { email, agreesToTerms, bindingKeyId } = settings;
    const binding = bindingKeyId ? { keyId: bindingKeyId, key: await bindingKey(context.client) } : undefined;
    const url = await client.register({ email, agreesToTerms, binding });
    await save({ ...account, url, told }, context.client);
    return client;
  }

  /** An authority that has lost its data knows no account: the next try makes it anew, with the same key. */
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
      `Secret ${accountSecret.namespace}/${accountSecret.name} is not of the type ${accountType}: remove it`,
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

const toldOf = ({ email = '', agreesToTerms, bindingKeyId = '' }: AcmeSettings): string =>
  JSON.stringify([email, agreesToTerms, bindingKeyId]);

async function bindingKey(client: Context['client']): Promise<string> {
  const secret = await client.get(Secret, acmeRecord).catch(undefinedIfNotFound);
  const key = Buffer.from(secret?.data?.['eab-key'] ?? '', 'base64')
    .toString()
    .trim();
  if (/^[\w-]+=*$/.test(key)) return key;
  throw new ApiError(
    'BadRequest',
    `Secret ${acmeRecord.namespace}/${acmeRecord.name} has no eab-key in base64url, which data.eab-key-id is the name of`,
  );
}
