import { describe, expect, it } from 'vitest';
import { parseOutputFormat } from '../../cli/output/output-format.ts';
import { sortRows } from '../../cli/output/row-order.ts';
import { headerCells, rowCells } from '../../cli/output/table-view.ts';
import { humanDuration } from '../../lib/duration.ts';
import { age, parseDuration } from '../../lib/terminal/age.ts';
import { printable, printableLog, processOutput, styled } from '../../lib/terminal/output.ts';
import { formatTable, TableWriter } from '../../lib/terminal/table.ts';
import { UsageError } from '../../lib/usage-error.ts';
import type { TableColumn } from '../../operations/objects/table-source.ts';

const second = 1000;
const minute = 60 * second;
const hour = 60 * minute;
const day = 24 * hour;

describe('durations', () => {
  it.each([
    [-5 * second, '<invalid>'],
    [-1 * second, '0s'],
    [0, '0s'],
    [999, '0s'],
    [119 * second, '119s'],
    [120 * second, '2m'],
    [5 * minute + 3 * second, '5m3s'],
    [10 * minute + 3 * second, '10m'],
    [179 * minute, '179m'],
    [3 * hour, '3h'],
    [7 * hour + 59 * minute, '7h59m'],
    [8 * hour + 59 * minute, '8h'],
    [47 * hour, '47h'],
    [2 * day, '2d'],
    [2 * day + 5 * hour, '2d5h'],
    [8 * day + 5 * hour, '8d'],
    [729 * day, '729d'],
    [2 * 365 * day + 3 * day, '2y3d'],
    [9 * 365 * day, '9y'],
  ])('%i ms is %s, as kubectl writes it', (ms, text) => {
    expect(humanDuration(ms)).toBe(text);
  });

  it.each([
    ['30', 30 * second],
    ['30s', 30 * second],
    ['1m30s', 90 * second],
    ['1.5h', 90 * minute],
    ['250ms', 250],
    ['0s', 0],
  ])('%s is read as %i ms', (text, ms) => {
    expect(parseDuration(text, '--timeout')).toBe(ms);
  });

  it.each(['', 'soon', '5x', '-3s', '1m 30s', 's'])('rejects %j', (text) => {
    expect(() => parseDuration(text, '--timeout')).toThrow(UsageError);
  });

  it('the age is unknown if the timestamp is missing or invalid', () => {
    expect(age(undefined, 0)).toBe('<unknown>');
    expect(age('yesterday', 0)).toBe('<unknown>');
    expect(age('1970-01-01T00:00:00Z', 5000)).toBe('5s');
  });
});

describe('tables', () => {
  it('pads columns to the widest cell plus three, without trailing spaces', () => {
    expect(
      formatTable([
        ['NAME', 'AGE'],
        ['a-long-name', '5s'],
        ['b', ''],
      ]),
    ).toBe('NAME          AGE\na-long-name   5s\nb\n');
  });

  it('wide characters take two columns', () => {
    expect(
      formatTable([
        ['日本', 'x'],
        ['abcd', 'y'],
      ]),
    ).toBe('日本   x\nabcd   y\n');
  });

  it('aligns later rows with earlier ones', () => {
    let text = '';
    const writer = new TableWriter((line) => {
      text += line;
    });
    writer.rows([
      ['NAME', 'STATUS'],
      ['web-0-0', 'Pending'],
    ]);
    writer.rows([['w', 'Running']]);
    expect(text).toBe('NAME      STATUS\nweb-0-0   Pending\nw         Running\n');
  });

  const columns: TableColumn[] = [
    { name: 'Name', type: 'string', format: 'name' },
    { name: 'Last Seen', type: 'date' },
    { name: 'Why', type: 'string', priority: 1 },
  ];
  const row = {
    cells: ['web', '1970-01-01T00:00:00Z', 'two\n lines'],
    object: {
      apiVersion: 'v1',
      kind: 'X',
      metadata: { name: 'web', namespace: 'shop', labels: { tier: 'front', 'example.com/zone': 'a' } },
    },
  };
  const io = { isTerminal: false, colours: false, out: () => {}, err: () => {} };

  it('only wide output shows columns of a lower priority', () => {
    const view = { wide: false, namespaceColumn: false, nowMs: 5000 };
    expect(headerCells(columns, view)).toEqual(['NAME', 'LAST SEEN']);
    expect(rowCells(columns, row, { ...view, io })).toEqual(['web', '5s']);
    expect(rowCells(columns, row, { ...view, wide: true, io })).toEqual(['web', '5s', 'two lines']);
  });

  it('places the namespace, label columns, labels and name prefix as kubectl does', () => {
    const view = {
      wide: false,
      namespaceColumn: true,
      labelColumns: ['example.com/zone', 'none'],
      showLabels: true,
      namePrefix: 'job/',
      nowMs: 5000,
    };
    expect(headerCells(columns, view)).toEqual(['NAMESPACE', 'NAME', 'LAST SEEN', 'ZONE', 'NONE', 'LABELS']);
    expect(rowCells(columns, row, { ...view, io })).toEqual([
      'shop',
      'job/web',
      '5s',
      'a',
      '',
      'example.com/zone=a,tier=front',
    ]);
  });

  it('control characters are made visible on a terminal, and left alone in a pipe', () => {
    expect(printable('a\u001b[31mb\u202e\n', { isTerminal: true })).toBe('a\\u001b[31mb\\u202e\n');
    expect(printable('a\u001b[31mb', { isTerminal: false })).toBe('a\u001b[31mb');
  });
});

describe('process output', () => {
  function written(isTTY: { stdout: boolean; stderr: boolean }) {
    const texts = { stdout: '', stderr: '' };
    const stream = (name: keyof typeof texts) => ({
      isTTY: isTTY[name],
      write: (text: string) => (texts[name] += text),
    });
    return { texts, io: processOutput({ stdout: stream('stdout'), stderr: stream('stderr') }, {}) };
  }

  it.each([
    [
      { stdout: true, stderr: false },
      { stdout: '/no\\u001b[31mEXE', stderr: '/no\u001b[31mEXE' },
    ],
    [
      { stdout: false, stderr: true },
      { stdout: '/no\u001b[31mEXE', stderr: '/no\\u001b[31mEXE' },
    ],
  ])('escapes what any command writes to a terminal: %j', (isTTY, expected) => {
    const { io, texts } = written(isTTY);
    io.out('/no\u001b[31mEXE');
    io.err('/no\u001b[31mEXE');
    expect(texts).toEqual(expected);
  });

  it("keeps Gantry's own colours", () => {
    const { io, texts } = written({ stdout: true, stderr: true });
    styled(io).out('\u001b[36m[web]\u001b[0m');
    expect(texts.stdout).toBe('\u001b[36m[web]\u001b[0m');
  });
});

describe('logs on a terminal', () => {
  const io = { isTerminal: true, colours: true, out: () => {}, err: () => {} };

  it('keep their colours, but other control sequences are escaped', () => {
    const text = '\u001b[31mred\u001b[0m \u001b]0;title\u0007 \u001b[2J';
    expect(printableLog(text, io)).toBe('\u001b[31mred\u001b[0m \\u001b]0;title\\u0007 \\u001b[2J');
    expect(printableLog(text, { ...io, colours: false })).toBe('red \\u001b]0;title\\u0007 \\u001b[2J');
    expect(printableLog(text, { ...io, isTerminal: false })).toBe(text);
  });
});

describe('--sort-by', () => {
  const rows = [12, 3, undefined, 7].map((count, at) => ({
    object: { apiVersion: 'v1', kind: 'X', metadata: { name: `n${at}` }, count },
  }));

  it('sorts numbers numerically, with missing values first', () => {
    expect(sortRows(rows, '.count').map(({ object }) => object.count)).toEqual([undefined, 3, 7, 12]);
    expect(sortRows(rows, '{.metadata.name}').map(({ object }) => object.metadata.name)).toEqual([
      'n0',
      'n1',
      'n2',
      'n3',
    ]);
  });

  it('rejects a field that no object has', () => {
    expect(() => sortRows(rows, '.spec.nothing')).toThrow(UsageError);
  });
});

describe('-o', () => {
  it.each([
    [undefined, { type: 'table', wide: false }],
    ['wide', { type: 'table', wide: true }],
    ['yaml', { type: 'yaml' }],
    ['jsonpath={.a}', { type: 'jsonpath', template: '{.a}' }],
    ['custom-columns=A:.a', { type: 'custom-columns', template: 'A:.a' }],
  ])('accepts %s', (text, format) => {
    expect(parseOutputFormat(text)).toEqual(format);
  });

  it('lists the valid formats when given an unknown one', () => {
    expect(() => parseOutputFormat('xml')).toThrow(/expected wide, yaml, json, name/);
  });
});
