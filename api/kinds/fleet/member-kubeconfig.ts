/**
 * Parses the kubeconfig in a MemberCluster's Secret. Only inline credentials are accepted, because a file reference
 * or a plugin would let the Secret's author read files or run programs on the hub. Errors never quote a value.
 */

import { InputBudget, InputLimitError, objectLimits, parseBoundedJson } from '../../../lib/bounded-reader.ts';
import { isHttpsUrl } from '../../../lib/https-url.ts';
import { isJsonObject, type JsonObject } from '../../../lib/json.ts';
import { ApiError } from '../../meta/api-error.ts';

export const kubeconfigKey = 'kubeconfig';

export interface MemberCredentials {
  server: string;
  ca?: string;
  token?: string;
  clientCertificate?: string;
  clientKey?: string;
}

/** Throws ApiError BadRequest if the kubeconfig is missing, malformed or not self-contained. */
export async function memberCredentials({
  data,
}: {
  data?: Record<string, string>;
}): Promise<MemberCredentials> {
  const file = await parse(decoded(data?.[kubeconfigKey]));
  const context = entryOf(file, 'context', file['current-context']);
  const [server, ca] = onlyFields(entryOf(file, 'cluster', context['cluster']), [
    'server',
    'certificate-authority-data',
  ]);
  const [token, certificate, key] = onlyFields(entryOf(file, 'user', context['user']), [
    'token',
    'client-certificate-data',
    'client-key-data',
  ]);
  if (!server || !isHttpsUrl(server)) throw invalid('needs an https URL as its server');
  if (!token && !(certificate && key))
    throw invalid('needs a token, or client-certificate-data and client-key-data');
  return { server, token, ca: decoded(ca), clientCertificate: decoded(certificate), clientKey: decoded(key) };
}

async function parse(text: string | undefined): Promise<JsonObject> {
  if (!text) throw invalid(`is missing; store it under the key "${kubeconfigKey}"`);
  try {
    // `gantry member add` writes JSON, so most hubs never load the YAML parser.
    return { ...parseBoundedJson<JsonObject>(text) };
  } catch {
    return parseYaml(text);
  }
}

async function parseYaml(text: string): Promise<JsonObject> {
  const { default: yaml } = await import('yaml');
  const { yamlValue } = await import('../../../lib/bounded-yaml.ts');
  try {
    new InputBudget({ ...objectLimits, values: 20_000 }).countYaml(new yaml.Lexer().lex(text));
    const document = yaml.parseDocument(text, { logLevel: 'error' });
    if (document.errors[0]) throw document.errors[0];
    return { ...(yamlValue(document) as JsonObject) };
  } catch (error) {
    throw invalid(
      error instanceof InputLimitError ? `cannot be read: ${error.message}` : 'is neither JSON nor YAML',
    );
  }
}

function entryOf(file: JsonObject, part: 'context' | 'cluster' | 'user', name: unknown): JsonObject {
  const entry = [file[`${part}s`]]
    .flat()
    .filter(isJsonObject)
    .find((each) => each['name'] === name)?.[part];
  if (!isJsonObject(entry)) throw invalid(`has no ${part} for its current-context`);
  return entry;
}

/** Returns the values of `fields`, and refuses any other field. */
function onlyFields(
  { extensions: _extensions, ...entry }: JsonObject,
  fields: readonly string[],
): (string | undefined)[] {
  for (const [field, value] of Object.entries(entry)) {
    if (!fields.includes(field)) throw invalid(`may not set ${field}; use only ${fields.join(', ')}`);
    if (typeof value !== 'string') throw invalid(`needs a string as ${field}`);
  }
  return fields.map((field) => entry[field] as string | undefined);
}

function decoded(base64: string | undefined): string | undefined {
  return base64 ? Buffer.from(base64, 'base64').toString() : undefined;
}

function invalid(problem: string): ApiError {
  return new ApiError('BadRequest', `the kubeconfig ${problem}`);
}
