/**
 * Keeps the decrypted files of a checkout. Decrypts those of age, so that `db.env.age` becomes `db.env`. sops-files.ts
 * adds those of SOPS.
 */
import { existsSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { armor, Decrypter } from 'age-encryption';
import { ApiError } from '../../../api/meta/api-error.ts';
import { messageOf } from '../../../lib/errors.ts';
import { Redactor, withoutSourceLines } from './redactor.ts';

const previewSuffix = '.preview.age';
/** A shorter value, such as a port or a user's name, occurs in objects by chance. */
const minSecretLength = 8;

export function keyAdvice(isPreview: boolean): string {
  return `encrypt it to the key that 'gantry app key${isPreview ? ' --previews' : ''}' prints`;
}

export interface DecryptRequest {
  directory: string;
  /** The files of the checkout that end in `.age`, relative to `directory`. */
  files: readonly string[];
  identities: readonly string[];
  /** A preview prefers `NAME.preview.age` to `NAME.age`. Other deployers ignore such files. */
  isPreview: boolean;
}

export class DecryptedFiles {
  readonly #directory: string;
  readonly #contents = new Map<string, Uint8Array>();
  /** The ciphertext of the files that were decrypted in place. */
  readonly #originals = new Map<string, Uint8Array>();
  /** The file of each value that a reader of the repository cannot see. Manifests say themselves where theirs go. */
  readonly #hiddenValues = new Map<string, string>();
  /** Unset until a file was decrypted. */
  #redactor: Redactor | undefined;
  #isBuilding = false;
  /** The message of a failed build, which quotes the build's output. */
  #buildLines = new Set<string>();
  /** Why a file could not be decrypted, by the path that it would have. It may be meant for another namespace. */
  readonly failures = new Map<string, string>();

  private constructor(directory: string) {
    this.#directory = directory;
  }

  static async write({ directory, files, identities, isPreview }: DecryptRequest): Promise<DecryptedFiles> {
    const result = new DecryptedFiles(directory);
    const sources = new Map([
      ...files
        .filter((file) => !file.endsWith(previewSuffix))
        .map((file) => [file.slice(0, -'.age'.length), file] as const),
      ...files
        .filter((file) => isPreview && file.endsWith(previewSuffix))
        .map((file) => [file.slice(0, -previewSuffix.length), file] as const),
    ]);
    for (const [path, file] of sources) {
      try {
        result.#add(path, await decrypt(await readFile(join(directory, file)), identities));
      } catch (error) {
        result.failures.set(path, `cannot decrypt ${file}: ${messageOf(error)}; ${keyAdvice(isPreview)}`);
      }
    }
    await result.#restore();
    return result;
  }

  /** Throws for a file that is read without being named, and whose absence would therefore go unnoticed. */
  require(isRead: (path: string) => boolean): void {
    for (const [path, message] of this.failures) if (isRead(path)) throw new ApiError('BadRequest', message);
  }

  /** Puts the plain content in the place of an encrypted file, until `revert` or `remove`. */
  async replace(path: string, content: Uint8Array): Promise<void> {
    const file = join(this.#directory, path);
    if (!this.#contents.has(path)) this.#originals.set(path, await readFile(file));
    this.#add(path, content);
    await overwrite(file, content);
  }

  async revert(path: string): Promise<void> {
    const original = this.#originals.get(path);
    if (!original) return;
    await overwrite(join(this.#directory, path), original);
    this.#originals.delete(path);
    this.#contents.delete(path);
  }

  /** Removes the files while `work` runs, so that `COPY . .` puts no secret into an image. `except` has absolute paths. */
  async hiddenDuring<T>(work: () => Promise<T>, except: readonly string[]): Promise<T> {
    await this.remove(except);
    this.#isBuilding = true;
    try {
      return await work();
    } catch (error) {
      this.#buildLines = new Set(messageOf(error).split('\n'));
      throw error;
    } finally {
      this.#isBuilding = false;
      await this.#restore();
    }
  }

  async remove(except: readonly string[] = []): Promise<void> {
    for (const path of this.#contents.keys()) {
      const file = join(this.#directory, path);
      const original = this.#originals.get(path);
      if (!except.includes(file)) await (original ? overwrite(file, original) : rm(file, { force: true }));
    }
  }

  /** Once a file was decrypted, leaves only positions, fields and prose in a message. Viewers can read it. */
  redact(text: string): string {
    const redactor = this.#redactor;
    if (!redactor) return text;
    return withoutSourceLines(text)
      .split('\n')
      .map((line) =>
        this.#isBuilding || this.#buildLines.has(line)
          ? redactor.programOutput(line)
          : redactor.message(line),
      )
      .join('\n');
  }

  /** Returns the file whose encrypted value is in a text of the JSON value, alone or as a word, such as in a URL. */
  fileOfValueIn(value: unknown): string | undefined {
    if (this.#hiddenValues.size === 0 || !value) return undefined;
    const files =
      typeof value === 'string'
        ? [value, ...value.split(/[\s"'=:;,@]+/)].map((word) => this.#hiddenValues.get(word))
        : Object.values(value).map((member) => this.fileOfValueIn(member));
    return files.find((file) => file !== undefined);
  }

  #add(path: string, content: Uint8Array): void {
    this.#contents.set(path, content);
    this.#redactor ??= new Redactor(
      (file) => this.#contents.has(file) || existsSync(join(this.#directory, file)),
    );
    const text = Buffer.from(content).toString();
    this.#redactor.addFile(text);
    if (/^\s*"?apiVersion"?:/m.test(text)) return;
    const visible = new Redactor().addFile(Buffer.from(this.#originals.get(path) ?? []).toString()).values;
    for (const value of new Redactor().addFile(text).values)
      if (value.length >= minSecretLength && !visible.has(value)) this.#hiddenValues.set(value, path);
  }

  async #restore(): Promise<void> {
    for (const [path, content] of this.#contents) await overwrite(join(this.#directory, path), content);
  }
}

/** Removes the file first, because the commit may have a symbolic link of that name. */
async function overwrite(file: string, content: Uint8Array): Promise<void> {
  await rm(file, { force: true });
  await writeFile(file, content, { flag: 'wx' });
}

async function decrypt(bytes: Buffer, identities: readonly string[]): Promise<Uint8Array> {
  if (identities.length === 0) throw new Error('the namespace has no key');
  const decrypter = new Decrypter();
  for (const identity of identities) decrypter.addIdentity(identity);
  const isArmored = bytes.subarray(0, 200).includes('-----BEGIN AGE ENCRYPTED FILE-----');
  return decrypter.decrypt(isArmored ? armor.decode(bytes.toString().trim()) : bytes);
}
