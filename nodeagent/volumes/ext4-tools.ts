/**
 * Checks and resizes the ext4 file system in an image that is not mounted.
 *
 * Invariant: if `resizeFileSystem` is interrupted, the next `checkFileSystem` makes the file system usable again. The
 * caller must not mount the image in between.
 */
import { existsSync } from 'node:fs';
import { open, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { type CommandOutcome, tryCommand } from '../command.ts';
import { flush } from './volume-image.ts';

const superblock = { position: 1024, length: 1024 };
const savedSuperblockOf = (file: string): string => `${file}.superblock`;
/** The exit codes of e2fsck. */
const [maxCorrectedCode, cannotOpenCode] = [2, 8];

/** Runs a program after any that a killed agent has left running on the same image. */
export function runExclusively(file: string, command: readonly string[]): Promise<CommandOutcome> {
  return tryCommand('flock', [file, ...command], { timeoutMs: 0 });
}

/** Makes the repairs that need no person, as a boot does. Unless forced, skips a file system that is marked clean. */
export async function checkFileSystem(file: string, { isForced }: { isForced: boolean }): Promise<void> {
  const check = () => runExclusively(file, ['e2fsck', isForced ? '-fp' : '-p', file]);
  let outcome = await check();
  if (outcome.exitCode === cannotOpenCode && existsSync(savedSuperblockOf(file))) {
    await restoreSuperblock(file);
    outcome = await check();
  }
  const { exitCode = cannotOpenCode, stdout, stderr } = outcome;
  if (exitCode > maxCorrectedCode) throw new Error(`e2fsck: ${`${stdout}${stderr}`.trim().slice(0, 300)}`);
  await discardSuperblock(file);
}

/** Grows a checked file system to the size of its image. If that fails, repairs it and returns the error. */
export async function resizeFileSystem(file: string): Promise<string | undefined> {
  await saveSuperblock(file);
  const { exitCode, stderr } = await runExclusively(file, ['resize2fs', file]);
  await (exitCode === 0 ? discardSuperblock(file) : checkFileSystem(file, { isForced: true }));
  return exitCode === 0 ? undefined : `resize2fs: ${stderr.trim().slice(-300)}`;
}

/** resize2fs writes the superblock in pieces. If it is killed in between, the checksum is wrong and e2fsck gives up. */
async function saveSuperblock(file: string): Promise<void> {
  const handle = await open(file, 'r');
  const { buffer } = await handle
    .read({ buffer: Buffer.alloc(superblock.length), ...superblock })
    .finally(() => handle.close());
  const draft = `${savedSuperblockOf(file)}.tmp`;
  await writeFile(draft, buffer, { flush: true });
  await rename(draft, savedSuperblockOf(file));
  await flush(dirname(file));
}

async function restoreSuperblock(file: string): Promise<void> {
  const saved = await readFile(savedSuperblockOf(file));
  const handle = await open(file, 'r+');
  await handle.write(saved, 0, superblock.length, superblock.position).finally(() => handle.close());
}

/** The copy is outdated as soon as the file system is mounted. */
async function discardSuperblock(file: string): Promise<void> {
  if (!existsSync(savedSuperblockOf(file))) return;
  await flush(file);
  await rm(savedSuperblockOf(file));
  await flush(dirname(file));
}
