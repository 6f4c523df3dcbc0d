/** Decrypts the files of a checkout that are encrypted with age: `db.env.age` becomes `db.env`. */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { armor, Decrypter } from 'age-encryption';
import { ApiError } from '../../../api/meta/api-error.ts';
import { messageOf } from '../../../lib/errors.ts';

const previewSuffix = '.preview.age';
/** Shorter values are ordinary words, such as `postgres`, more often than secrets. */
const minSecretLength = 9;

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
    const command = isPreview ? 'gantry app key --previews' : 'gantry app key';
    for (const [path, file] of sources) {
      try {
        result.#contents.set(path, await decrypt(await readFile(join(directory, file)), identities));
      } catch (error) {
        const advice = `encrypt it to the key that '${command}' prints`;
        result.failures.set(path, `cannot decrypt ${file}: ${messageOf(error)}; ${advice}`);
      }
    }
    await result.#restore();
    return result;
  }

  /** Throws for a file that is read without being named, and whose absence would therefore go unnoticed. */
  require(isRead: (path: string) => boolean): void {
    for (const [path, message] of this.failures) if (isRead(path)) throw new ApiError('BadRequest', message);
  }

  /** Removes the files while `work` runs, so that `COPY . .` puts no secret into an image. `except` has absolute paths. */
  async hiddenDuring<T>(work: () => Promise<T>, except: readonly string[]): Promise<T> {
    await this.remove(except);
    return work().finally(() => this.#restore());
  }

  async remove(except: readonly string[] = []): Promise<void> {
    for (const path of this.#contents.keys()) {
      const file = join(this.#directory, path);
      if (!except.includes(file)) await rm(file, { force: true });
    }
  }

  /** Removes secrets from a message, because viewers can read the status and the log. */
  redact(text: string): string {
    const values = [...this.#contents.values()]
      .flatMap((content) => Buffer.from(content).toString().split('\n'))
      .map((line) =>
        line
          .replace(/^[\s\w.-]*[=:]\s*(?=\S)/, '')
          .trim()
          .replace(/^(["'])(.*)\1$/, '$2'),
      )
      .filter((value) => value.length >= minSecretLength && !/^[\w.-]+:$/.test(value))
      .sort((left, right) => right.length - left.length);
    const quotesFile = [...this.#contents.keys()].some((path) => text.includes(`${path}:`));
    const rest = quotesFile ? text.replace(/\n *\d* \| .*/g, '') : text;
    return values.reduce((shown, value) => shown.replaceAll(value, '[redacted]'), rest);
  }

  async #restore(): Promise<void> {
    // Remove each file first, because the commit may have a symbolic link of that name.
    await this.remove();
    for (const [path, content] of this.#contents)
      await writeFile(join(this.#directory, path), content, { flag: 'wx' });
  }
}

async function decrypt(bytes: Buffer, identities: readonly string[]): Promise<Uint8Array> {
  if (identities.length === 0) throw new Error('the namespace has no key');
  const decrypter = new Decrypter();
  for (const identity of identities) decrypter.addIdentity(identity);
  const isArmored = bytes.subarray(0, 200).includes('-----BEGIN AGE ENCRYPTED FILE-----');
  return decrypter.decrypt(isArmored ? armor.decode(bytes.toString().trim()) : bytes);
}
