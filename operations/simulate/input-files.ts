/** Reads the node lists and traces of `gantry sim`. Throws ApiError BadRequest for a file that it cannot use. */
import { readFile } from 'node:fs/promises';
import type { Node } from '../../api/kinds/resources.ts';
import { messageOf } from '../../lib/errors.ts';
import { decodeText } from '../../lib/text-encoding.ts';
import { inputError } from '../../scheduler/sim/table.ts';
import { parseNodes, parseTrace, type SimTask } from '../../scheduler/sim/trace.ts';
import type { WarningHandler } from '../warnings.ts';

/** Files that users mistake for CSV, by their first bytes. */
const otherFormats: readonly [signature: string, problem: string][] = [
  ['PK\x03\x04', 'is a workbook (.xlsx, .ods or .numbers) or a zip archive; save the sheet as CSV'],
  ['\xd0\xcf\x11\xe0', 'is an Excel workbook; save the sheet as CSV'],
  ['\x1f\x8b', 'is compressed; unpack it with gunzip'],
  ['PAR1', 'is a Parquet file; convert it to CSV'],
];

export async function readNodesFile(file: string, onWarning?: WarningHandler): Promise<Node[]> {
  const nodes = parseNodes(await readText(file, onWarning), file, onWarning);
  if (nodes.length === 0) throw inputError(file, 'the file lists no nodes');
  return nodes;
}

export async function readTraceFile(file: string, onWarning?: WarningHandler): Promise<SimTask[]> {
  const tasks = parseTrace(await readText(file, onWarning), file, onWarning);
  if (tasks.length === 0) throw inputError(file, 'the file lists no tasks');
  return tasks;
}

async function readText(file: string, onWarning?: WarningHandler): Promise<string> {
  const bytes = await readFile(file).catch((error: NodeJS.ErrnoException) => {
    throw inputError(file, error.code === 'ENOENT' ? 'no such file or directory' : error.message);
  });
  const start = bytes.toString('latin1', 0, 4);
  for (const [signature, problem] of otherFormats)
    if (start.startsWith(signature)) throw inputError(file, `the file ${problem}`);
  try {
    return decodeText(bytes);
  } catch (error) {
    if (bytes.includes(0)) throw inputError(file, `the file ${messageOf(error)}`);
    // Excel saves plain "CSV" in the system's code page. A wrong guess affects only names.
    onWarning?.(`${file}: the file is not UTF-8; reading it as Windows-1252`);
    return new TextDecoder('windows-1252').decode(bytes);
  }
}
