/**
 * Creates or grows the image of a volume as the agent does, and kills itself just before a given step. A step is
 * the start of a program, or a call that changes or syncs a file.
 *
 *   killed-image-step.ts createImage|growImage|createEncrypted|growEncrypted PATH BYTES STEP < KEY-IN-BASE64
 */
import childProcess from 'node:child_process';
import { readFileSync } from 'node:fs';
import fs from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
// Loading execa later would count the loader's own calls as steps.
import 'execa';
import {
  createEncryptedImage,
  growEncryptedImage,
  growUnmounted,
} from '../../../nodeagent/volumes/encrypted-image.ts';
import { createImage, growImage } from '../../../nodeagent/volumes/volume-image.ts';

const [operation = '', path = '', bytes, step] = process.argv.slice(2);
let stepsLeft = Number(step);

function countCalls(module: object, names: readonly string[]): void {
  for (const name of names) {
    const original = Reflect.get(module, name) as (...args: unknown[]) => unknown;
    Reflect.set(module, name, (...args: unknown[]) => {
      if (stepsLeft-- === 0) process.kill(process.pid, 'SIGKILL');
      return original(...args);
    });
  }
}

countCalls(childProcess, ['spawn']);
countCalls(fs, ['mkdir', 'writeFile', 'open', 'rename', 'symlink']);
syncBuiltinESMExports();
const key = (): Buffer => Buffer.from(readFileSync(0, 'utf8'), 'base64');
const operations: Record<string, (path: string, bytes: number) => Promise<unknown>> = {
  createImage,
  growImage,
  createEncrypted: (path, bytes) => createEncryptedImage(path, bytes, key()),
  growEncrypted: (path, bytes) => growEncryptedImage(path, bytes).then(() => growUnmounted(path, key())),
};
await operations[operation]!(path, Number(bytes));
