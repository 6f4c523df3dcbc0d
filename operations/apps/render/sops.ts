/**
 * Recognizes the files of SOPS, and decrypts them with the real program.
 *
 * Invariant: sops sees no key but age's in a file's metadata, and none of the deployer's variables. A file therefore
 * cannot make it contact a key service or start gpg.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isMap, isNode, isScalar, parseAllDocuments } from 'yaml';
import { tryOrUndefined } from '../../../lib/errors.ts';
import { isJsonObject, type JsonObject } from '../../../lib/json.ts';
import { withTemporaryDirectory } from '../../../lib/temporary-directory.ts';
import { runTool, type ToolContext } from './run-tool.ts';

/** Matches an encrypted value. The group is its initialization vector, which no other value has. */
export const ciphertext = /ENC\[AES256_GCM,data:[\w+/=]*,iv:([\w+/=]{16,}),tag:/;
const encryptedMac = /(?:\b|_)mac\\?["']?\s*[:=]\s*\\?["']?ENC\[AES256_GCM,/;
const settings =
  'lastmodified|mac|version|shamir_threshold|mac_only_encrypted|(?:un)?encrypted_(?:suffix|regex|comment_regex)';
const setting = new RegExp(`^(?:${settings})$`);
/** The formats dotenv and INI join the path of a field of the metadata into one name. */
const flatField = `(?:${settings}|(?:key_groups__list_\\d+__map_)?age__list_\\d+__map_(?:enc|recipient))`;
const timeoutMs = 60_000;

/** One document of a file. Flux users concatenate documents that were encrypted separately, or not at all. */
export interface SopsPart {
  /** The text as it is in the file. */
  text: string;
  /** What sops gets. Unset for a document that is not encrypted. */
  input?: { text: string; format: 'yaml' | 'json' | 'dotenv' | 'ini' | 'binary' };
  /** The fields of a YAML or JSON document. */
  fields?: JsonObject;
}

/** Returns whether the text has the metadata that is needed to decrypt it. */
export function isSopsFile(text: string): boolean {
  return encryptedMac.test(text);
}

/** Divides a file into its documents. Throws for metadata that sops might read differently. */
export function sopsParts(text: string, file: string): SopsPart[] {
  if (/^sops_mac=/m.test(text)) {
    const foreign = new RegExp(`^sops_(?!${flatField}=)`);
    const lines = text.split('\n').filter((line) => !foreign.test(line));
    return [{ text, input: { text: lines.join('\n'), format: 'dotenv' } }];
  }
  if (/^\[sops\]\r?$/m.test(text)) {
    const [values = '', ...rest] = text.split(/^[ \t]*\[sops\]/m);
    const fields = rest.join('').match(new RegExp(`^${flatField} *= (?:"""[^"]*"""|.*)`, 'gm')) ?? [];
    return [{ text, input: { text: `${values}[sops]\n${fields.join('\n')}\n`, format: 'ini' } }];
  }
  const documents = parseAllDocuments(text, { uniqueKeys: false, logLevel: 'silent' });
  return documents.map((document, index) => {
    const start = index === 0 ? 0 : document.range[0];
    const part = text.slice(start, documents[index + 1]?.range[0]);
    const { contents } = document;
    const fields: unknown = document.errors.length === 0 && tryOrUndefined(() => document.toJS());
    if (!isMap(contents) || !isJsonObject(fields)) return { text: part };
    const metadata = fields['sops'];
    if (!isJsonObject(metadata) || !ciphertext.test(String(metadata['mac']))) return { text: part, fields };
    const [pair, other] = contents.items.filter(
      ({ key }) => !isScalar(key) || /^(sops|<<)$/iu.test(key.source),
    );
    if (other || !isNode(pair?.value)) throw new Error('it has more than one section "sops"');
    const [from, to] = pair.value.range;
    const input = `${text.slice(start, from)}${JSON.stringify(withOnlyAge(metadata))}\n${part.slice(to - start)}`;
    // sops wraps a file of any other format in a JSON object.
    const isBinary = Object.keys(fields).sort().join() === 'data,sops' && typeof fields['data'] === 'string';
    const json = isBinary && !file.endsWith('.json') ? 'binary' : 'json';
    return {
      text: part,
      fields,
      input: { text: input, format: part.trimStart().startsWith('{') ? json : 'yaml' },
    };
  });
}

function withOnlyAge(metadata: JsonObject): JsonObject {
  const { age, key_groups: groups } = metadata;
  return {
    ...Object.fromEntries(Object.entries(metadata).filter(([name]) => setting.test(name))),
    ...(Array.isArray(groups) && groups.length > 0
      ? { key_groups: groups.map((group: JsonObject | null) => ({ age: group?.['age'] })) }
      : { age }),
  };
}

/**
 * Like Flux, ignores the MAC of the whole file, so that people can edit the fields that are not encrypted. The cipher
 * still authenticates each value, together with the path of its field.
 */
export function runSops(
  { env, signal }: ToolContext,
  { text, format }: NonNullable<SopsPart['input']>,
  identities: readonly string[],
): Promise<Buffer> {
  return withTemporaryDirectory('sops', async (directory) => {
    await writeFile(join(directory, 'input'), text);
    await writeFile(join(directory, 'keys'), identities.join('\n'), { mode: 0o600 });
    await writeFile(join(directory, '.sops.yaml'), '{}');
    const own = { PATH: env['PATH'], HOME: directory, SOPS_AGE_KEY_FILE: join(directory, 'keys') };
    const types = [`--input-type=${format}`, `--output-type=${format}`];
    const command = ['sops', '--decrypt', '--ignore-mac', ...types, '--output=output', 'input'];
    await runTool({ directory, env: own, signal }, command, timeoutMs);
    return readFile(join(directory, 'output'));
  });
}
