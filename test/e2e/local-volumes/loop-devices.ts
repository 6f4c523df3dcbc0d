import { runCommand } from '../../../nodeagent/command.ts';

/** Returns the files in the directory that back a loop device. */
export async function loopDevicesIn(directory: string): Promise<string[]> {
  const files = await runCommand('losetup', ['--list', '--noheadings', '--output', 'BACK-FILE']);
  return files.split('\n').filter((file) => file.includes(directory));
}
