/**
 * Stores the ACME settings for Ingress certificates in a ConfigMap, so that the controllers on any server can
 * read them when they become leader.
 */
import { readFile } from 'node:fs/promises';
import { acmeRecord } from '../../api/kinds/certificates/certificate-names.ts';
import { ApiError } from '../../api/meta/api-error.ts';
import type { Client } from '../../client/client.ts';
import { parseAcmeSettings } from '../../controllers/networking/certificates/settings.ts';
import { messageOf } from '../../lib/errors.ts';
import { applyConfigMap } from './apply-config-map.ts';
import type { ServerFlags } from './machine-flags.ts';

type Flags = Pick<ServerFlags, 'acmeDirectory' | 'acmeEmail' | 'acmeAgreeToTerms' | 'acmeCaFile'>;
type Record = Readonly<{ [key: string]: string }>;

/**
 * Returns the ConfigMap data for the `--acme-*` flags, or undefined if none is set (the saved settings are
 * kept). Throws ApiError BadRequest for invalid flags.
 */
export async function acmeSettingsFromFlags(flags: Flags): Promise<Record | undefined> {
  const { acmeDirectory: directory, acmeEmail: email, acmeAgreeToTerms: agrees, acmeCaFile: file } = flags;
  if (directory === undefined) {
    if (email === undefined && !agrees && file === undefined) return undefined;
    throw new ApiError(
      'BadRequest',
      'the other --acme-* flags require --acme-directory; set it to the URL of the ACME server',
    );
  }
  const data = {
    directory,
    ...(email === undefined ? {} : { email }),
    'agree-to-terms': String(agrees === true),
    ...(file === undefined ? {} : { 'ca.crt': await authorityFile(file) }),
  };
  const settings = parseAcmeSettings({ data });
  if (settings && 'problem' in settings) throw new ApiError('BadRequest', `--acme-…: ${settings.problem}`);
  return data;
}

async function authorityFile(file: string): Promise<string> {
  try {
    return await readFile(file, 'utf8');
  } catch (error) {
    throw new ApiError('BadRequest', `--acme-ca-file: ${messageOf(error)}`);
  }
}

export async function saveAcmeSettings(
  client: Pick<Client, 'patch'>,
  data: Record | undefined,
): Promise<void> {
  if (data === undefined) return;
  await applyConfigMap(client, { metadata: acmeRecord, data });
}
