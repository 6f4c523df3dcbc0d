/**
 * Parses Docker config files, which have the form `{"auths": {"host/path": {"auth": "…"}}}`. The content
 * comes either from a Secret of type kubernetes.io/dockerconfigjson or from a file on the node. Pure
 * functions.
 */

import { parseBoundedJson } from '../../lib/bounded-reader.ts';
import { messageOf } from '../../lib/errors.ts';
import { isJsonObject } from '../../lib/json.ts';
import { type Credential, credentialOf, type LoginFields } from './credentials.ts';

export const dockerConfigKeys: readonly string[] = ['.dockerconfigjson', '.dockercfg'];

export interface DockerConfig {
  logins: Credential[];
  /**
   * Docker credential helpers: `byHost` for specific registries (credHelpers), and `other` for the rest
   * (credsStore).
   */
  helpers: { byHost: Readonly<Record<string, string>>; other?: string };
}

/** Parses a Docker config file. Throws if it is invalid; the error contains no secrets. */
export function parseDockerConfig(text: string): DockerConfig {
  const config = asRecord(parsed(text), 'is not a valid Docker config file');
  // In the legacy .dockercfg format, the whole file is the map of credentials that newer files have under
  // `auths`.
  const isOld = !['auths', 'credsStore', 'credHelpers'].some((field) => field in config);
  const auths = asRecord(
    isOld ? config : (config['auths'] ?? {}),
    'has an "auths" field that is not a JSON object',
  );
  const logins = Object.entries(auths).flatMap(([server, entry]) => {
    if (typeof entry !== 'object' || entry === null) return [];
    try {
      return credentialOf(server, entry as LoginFields) ?? [];
    } catch (error) {
      throw new Error(`auths[${server}] ${messageOf(error)}`);
    }
  });
  const byHost = asRecord(config['credHelpers'] ?? {}, 'has a "credHelpers" field that is not a JSON object');
  const { credsStore } = config;
  return {
    logins,
    helpers: {
      byHost: Object.fromEntries(Object.entries(byHost).map(([host, name]) => [host, String(name)])),
      ...(typeof credsStore === 'string' && credsStore !== '' ? { other: credsStore } : {}),
    },
  };
}

/**
 * Returns the credentials in an image pull secret. If the secret names credential helpers, they are never
 * run. Throws if the secret is invalid.
 */
export function loginsInSecret(text: string): Credential[] {
  const { logins, helpers } = parseDockerConfig(text);
  const elsewhere = [...new Set([...Object.values(helpers.byHost), helpers.other ?? []].flat())];
  if (logins.length > 0 || elsewhere.length === 0) return logins;
  throw new Error(
    `contains no credentials, only a reference to the credential store ${JSON.stringify(elsewhere[0])} on the machine where it was created; recreate it with kubectl create secret docker-registry`,
  );
}

function parsed(text: string): unknown {
  try {
    return parseBoundedJson(text);
  } catch {
    throw new Error('is not valid JSON');
  }
}

function asRecord(value: unknown, problem: string): Record<string, unknown> {
  if (isJsonObject(value)) return value;
  throw new Error(problem);
}
