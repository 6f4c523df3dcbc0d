/**
 * Decrypts the SOPS files that a release reads, in place. All others stay as they are, because they may be meant for
 * another cluster, or for a container or an operator that decrypts them itself.
 *
 * Invariant: no object is released with an encrypted value that lacks the metadata to decrypt it.
 */
import { readFile, realpath, stat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { identityToRecipient } from 'age-encryption';
import { ageKeySecrets } from '../../../api/kinds/applications/application-names.ts';
import { isCustomKind } from '../../../api/kinds/names.ts';
import { ApiError, hasReason, undefinedIf, undefinedIfNotFound } from '../../../api/meta/api-error.ts';
import { messageOf, undefinedIfCode } from '../../../lib/errors.ts';
import { isJsonObject, type JsonObject } from '../../../lib/json.ts';
import { isWithin } from '../../../lib/platform.ts';
import type { Manifest } from '../../apply/manifest.ts';
import type { Project } from '../../compose/file/project.ts';
import { schemaReader } from '../../objects/documented-schema.ts';
import { readIdentities } from '../age-keys.ts';
import { keyAdvice } from './encrypted-files.ts';
import type { RenderRequest } from './rendering.ts';
import { runTool } from './run-tool.ts';
import { ciphertext, isSopsFile, runSops, type SopsPart, sopsParts } from './sops.ts';

/**
 * Ignores paths that are not SOPS files of the checkout. Throws ApiError BadRequest, with the file's name, if one
 * cannot be decrypted.
 */
export async function decryptSopsFiles(request: RenderRequest, paths: readonly string[]): Promise<void> {
  const root = await realpath(request.directory);
  for (const path of paths) {
    const file = await realpath(join(root, path)).catch(undefinedIfCode('ENOENT', 'ENOTDIR', 'ENAMETOOLONG'));
    if (file === undefined || !isWithin(root, file) || !(await stat(file)).isFile()) continue;
    const content = await plainContent(request, { path, text: await readFile(file, 'utf8') });
    if (content) await request.decrypted.replace(relative(root, file), content);
  }
}

/**
 * Decrypts the environment files of the checkout only while `load` runs, so that a mount or a build gets the same file
 * encrypted. `requireNoCiphertext` reports a file that could not be decrypted, if a service uses it.
 */
export async function withDecryptedEnvFiles(request: RenderRequest, load: () => Project): Promise<Project> {
  const { directory, decrypted } = request;
  const replaced: string[] = [];
  for (const path of await filesWith(request, 'ENC[AES256_GCM,')) {
    const text = await readFile(join(directory, path), 'utf8');
    // sops takes a name such as `.env.production` for that of a binary file.
    if (!/^sops_mac=|^\{\s*"data": *"ENC\[/m.test(text)) continue;
    const content = await plainContent(request, { path, text }).catch(undefinedIf('BadRequest'));
    if (!content) continue;
    await decrypted.replace(path, content);
    replaced.push(path);
  }
  try {
    const project = load();
    for (const { name, build } of project.services)
      await rejectEncryptedValues(request, [...encryptedTexts(build?.args)], `the build of ${name}`);
    return project;
  } finally {
    for (const path of replaced) await decrypted.revert(path);
  }
}

/** Throws ApiError BadRequest if an encrypted value has reached an object, and names the file that has the value. */
export async function requireNoCiphertext(
  request: RenderRequest,
  manifests: readonly Manifest[],
): Promise<void> {
  for (const { object } of manifests) {
    if (isCustomKind(object) && 'sops' in object) continue;
    const name = `${object.kind} ${object.metadata.name}`;
    const texts = [...encryptedTexts(object)];
    await rejectEncryptedValues(request, texts, name);
    if (texts.length > 0 && object.kind === 'Secret')
      request.onWarning(`${name} holds a whole SOPS file, which its container must decrypt`);
  }
}

/** Yields the strings that contain an encrypted value, decoded if they are in base64. */
function* encryptedTexts(value: unknown): Generator<string> {
  if (typeof value === 'string') {
    const text = /^[\w+/\s]{100,}=*\s*$/.test(value) ? Buffer.from(value, 'base64').toString() : value;
    if (ciphertext.test(text)) yield text;
  } else if (typeof value === 'object' && value !== null)
    for (const member of Object.values(value)) yield* encryptedTexts(member);
}

async function rejectEncryptedValues(
  request: RenderRequest,
  texts: readonly string[],
  target: string,
): Promise<void> {
  const vector = ciphertext.exec(texts.find((text) => !isSopsFile(text)) ?? '')?.[1];
  if (vector === undefined) return;
  const [path] = await filesWith(request, vector);
  const problem = `${target} would get a value that SOPS has encrypted`;
  if (path === undefined) throw new ApiError('BadRequest', `${problem}, from a file outside the repository`);
  // This throws the reason if the file is for another key.
  const isReadable = await plainContent(request, {
    path,
    text: await readFile(join(request.directory, path), 'utf8'),
  });
  const advice = isReadable
    ? 'move the value into a manifest, a values file, an environment file or an input of Kustomize'
    : 'the file has no valid section "sops", so encrypt it again';
  throw new ApiError('BadRequest', `${path}: ${problem}; ${advice}`);
}

async function filesWith(request: RenderRequest, text: string): Promise<string[]> {
  const command = ['git', 'grep', '--no-index', '-lzIF', '-e', text];
  // git also fails if it finds nothing.
  const found = await runTool(request, command).catch(undefinedIf('BadRequest'));
  return found?.stdout.split('\0').filter((file) => file !== '') ?? [];
}

/** Returns undefined if the file has nothing to decrypt. */
async function plainContent(
  request: RenderRequest,
  { path, text }: { path: string; text: string },
): Promise<Buffer | undefined> {
  if (!isSopsFile(text)) return undefined;
  try {
    const parts = sopsParts(text, path);
    const plain: (Buffer | undefined)[] = [];
    for (const part of parts) plain.push(await plainPart(request, part));
    if (plain.every((content) => content === undefined)) return undefined;
    if (parts.length === 1) return plain[0];
    const texts = parts.map((part, index) => (plain[index] ? `---\n${plain[index]}\n` : part.text));
    return Buffer.from(texts.join(''));
  } catch (error) {
    request.signal.throwIfAborted();
    throw new ApiError('BadRequest', `cannot decrypt ${path}: ${messageOf(error)}`);
  }
}

async function plainPart(request: RenderRequest, { input, fields }: SopsPart): Promise<Buffer | undefined> {
  if (!input || (fields && (await isForOperator(request, fields)))) return undefined;
  const { client, namespace } = request.access;
  const identities = await readIdentities(client, { namespace, name: ageKeySecrets.own });
  const recipients = await Promise.all(identities.map((identity) => identityToRecipient(identity)));
  if (!recipients.some((recipient) => input.text.includes(recipient)))
    throw new Error(`SOPS has encrypted it for other keys; ${keyAdvice(request.preview !== undefined)}`);
  return runSops(request, input, identities).catch((error: unknown) => {
    if (!hasReason(error, 'NotFound')) throw error;
    throw new Error(
      "the deployer's node has no sops; download it from https://getsops.io, and install it in /usr/local/bin of every node",
    );
  });
}

/** A custom object keeps its section "sops" for an operator, unless the schema of its kind has no place for it. */
async function isForOperator({ access }: RenderRequest, { apiVersion, kind }: JsonObject): Promise<boolean> {
  if (typeof apiVersion !== 'string' || typeof kind !== 'string') return false;
  if (ciphertext.test(apiVersion + kind) || !isCustomKind({ apiVersion, kind })) return false;
  if (kind.endsWith('List') || apiVersion.startsWith('kustomize.config.k8s.io/')) return false;
  const resource = await access.discovery.ofKind(apiVersion, kind).catch(undefinedIfNotFound);
  const reader = resource && (await schemaReader(access.client, resource).catch(undefinedIfNotFound));
  const schema: unknown = resource && reader?.kindSchema(resource);
  if (!isJsonObject(schema) || !isJsonObject(schema['properties'])) return true;
  return 'sops' in schema['properties'] || schema['x-kubernetes-preserve-unknown-fields'] === true;
}
