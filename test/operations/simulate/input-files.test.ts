/** Traces and node lists as spreadsheets save them. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, expect, it } from 'vitest';
import { readNodesFile, readTraceFile } from '../../../operations/simulate/input-files.ts';

const directory = mkdtempSync(join(tmpdir(), 'gantry-traces-'));
afterAll(() => rmSync(directory, { recursive: true }));

function fileWith(content: string | Buffer): string {
  const file = join(directory, 't.csv');
  writeFileSync(file, content);
  return file;
}

async function read(content: string | Buffer): Promise<{ tasks: unknown[]; warnings: string[] }> {
  const warnings: string[] = [];
  const trace = await readTraceFile(fileWith(content), (warning) => warnings.push(warning));
  const tasks = trace.map(({ task, arrival }) => [
    task.metadata.name,
    arrival,
    task.spec.containers[0]?.resources.requests,
  ]);
  return { tasks, warnings };
}

const head = 'name,arrival,cpu,memory';
const plain = `${head}\na,0,1.5,4Gi\nsum,1200,2,1Gi\n`;
const tasks = [
  ['a', 0, { cpu: '1.5', memory: '4Gi' }],
  ['sum', 1200, { cpu: '2', memory: '1Gi' }],
];
const german = plain.replaceAll(',', ';').replace('1.5', '1,5');

it.each<[string, string | Buffer]>([
  ['a byte order mark and CRLF', `\uFEFF${plain.replaceAll('\n', '\r\n')}`],
  ['CR line ends', plain.replaceAll('\n', '\r')],
  ['UTF-16 with tabs', Buffer.from(`\uFEFF${plain.replaceAll(',', '\t')}`, 'utf16le')],
  ['an upper-case header', plain.replace(head, head.toUpperCase())],
  ['a sep= line', `sep=^\n${plain.replaceAll(',', '^')}`],
  ['quotes', plain.replace(/[^,\n]+/g, '"$&"')],
  ['spaces after commas', plain.replaceAll(',', ', ')],
  ['empty rows and columns', `,,,\n${plain.replaceAll('\n', ',,\n,,,\n')}`],
  ['a repeated header', plain.replace('sum', `${head}\nsum`)],
  ['decimal commas and thousands points', german.replace('1200', '1.200')],
  ['thousands spaces', german.replace('1200', '1\u202f200,00')],
  ['thousands commas', plain.replace('1200', '"1,200"')],
  ['scientific notation', german.replace('1200', '1,2E+03')],
  ['spelled-out units', plain.replaceAll('Gi', ' GiB')],
])('reads a trace with %s', async (_form, content) => {
  expect(await read(content)).toEqual({ tasks, warnings: [] });
});

it.each<[string, string | Buffer]>([
  [':4: ignoring the summary row "Total"', `${plain}Total,1200,3.5,5Gi\n`],
  [':4: ignoring the note', `${plain}Source: our logs,,,\n`],
  [':1: ignoring "CPU, by task" above the header', `CPU, by task\n\n${plain}`],
  [':1: ignoring column "Remarks"', `${head},Remarks\na,0,1.5,4Gi,"x, ""y""\nz"\nsum,1200,2,1Gi\n`],
  [
    '"priorty" (did you mean "priority"?)',
    plain.replace(head, `${head},priorty`).replace('4Gi', '4Gi,batch'),
  ],
  ['ignoring column 1 (it has no name)', `,${head}\n0,a,0,1.5,4Gi\n1,sum,1200,2,1Gi`],
  ['Windows-1252', Buffer.from(plain.replace('1200', '1\xa0200'), 'latin1')],
])('reads a trace with the warning %s', async (warning, content) => {
  expect(await read(content)).toEqual({ tasks, warnings: [expect.stringContaining(warning)] });
});

it('warns once about a guessed separator and a missing unit', async () => {
  expect((await read(`${head}\na,"1,200",1,512\nb,"1,300",1,256`)).warnings).toEqual([
    expect.stringContaining(':2: arrival: "1,200" is read as 1200'),
    expect.stringContaining(':2: memory: 512 means 512 bytes'),
  ]);
});

it.each<[string, string | Buffer]>([
  ['the file is empty', ''],
  ['lists no tasks', `${head}\n`],
  ['save the sheet as CSV', 'PK\x03\x04\x14\x00'],
  ['gunzip', gzipSync(plain)],
  [':1: "a,0,1,1Gi" is not a header', 'a,0,1,1Gi'],
  [':1: missing required column "arrival"; found "name", "start"', plain.replace('arrival', 'start')],
  [':1: there are two columns named "cpu"', plain.replace('memory', 'CPU')],
  [':1: rename the column "Memory (GiB)"', plain.replace('memory', 'Memory (GiB)')],
  [':5: cpu: the cell is empty', `${head}\n"a\nb",0,1,1Gi\n\nc,0,,1Gi`],
  [':2: cpu: "-1" is not', plain.replace('1.5', '-1')],
  [':2: the line has 5 fields', plain.replace('1.5', '1,5')],
  [':3: a quoted cell does not end', plain.replace('sum', '"sum')],
  [':2: cpu: "1.500" could mean 1.5 or 1500', german.replace('1,5', '1.500')],
  [':3: arrival: "01.02.2030" is not a whole number of seconds', plain.replace('1200', '01.02.2030')],
  [':2: priority: "high" is not a non-negative integer or one of', `${head},priority\na,0,1,1Gi,high`],
  [':2: count:', `${head},count\na,0,1,1Gi,9999999999`],
  ['JSON array of objects', '[1, null]'],
])('refuses a trace: %s', async (message, content) => {
  await expect(read(content)).rejects.toThrow(message);
});

it('optional cells may be empty, and a priority may be the name of a band', async () => {
  const trace = await readTraceFile(fileWith(`${head},count,priority\n,0,1,1Gi,2,Production\n,0,1,1Gi,,`));
  expect(trace.map(({ task }) => [task.metadata.name, task.spec.priority])).toEqual([
    ['t0-0', 200_000],
    ['t0-1', 200_000],
    ['t1', undefined],
  ]);
});

it('a node list keeps its labels as they are written, and needs names', async () => {
  expect(await readNodesFile(fileWith('Name;CPU;Memory;Label:Rack\nn1;7,5;8Gi;1.200'))).toMatchObject([
    { metadata: { labels: { Rack: '1.200' } }, status: { allocatable: { cpu: '7.5', memory: '8Gi' } } },
  ]);
  await expect(readNodesFile(fileWith('name,cpu,memory\n,1,1Gi'))).rejects.toThrow(':2: the name is empty');
});
