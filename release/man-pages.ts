/** Generates a manual page for `gantry` and for each of its commands from the command table. */
import { gantryVersion } from '../api/kinds/version.ts';
import type { CommandRow } from '../cli/command.ts';
import type { CommandFlag } from '../cli/command-flags.ts';
import { commandTable } from '../cli/command-table.ts';
import { globalFlags } from '../cli/program.ts';

/** Maps a file name, such as `gantry-image-load.1`, to its roff source. */
export function manPages(): Map<string, string> {
  const overview = [
    ...head('gantry', 'a cluster manager for services, databases and batch jobs'),
    escaped('gantry COMMAND [flags]'),
    '.SH COMMANDS',
    ...commandTable.flatMap((row) => ['.TP', `.BR ${escaped(pageOf(row))} (1)`, escaped(row.summary)]),
    ...flagSection('GLOBAL FLAGS', globalFlags),
  ];
  return new Map([
    ['gantry.1', textOf(overview)],
    ...commandTable.map((row): [string, string] => [`${pageOf(row)}.1`, textOf(commandPage(row))]),
  ]);
}

const pageOf = ({ name }: CommandRow): string => `gantry-${name.replaceAll(' ', '-')}`;
const textOf = (lines: readonly string[]): string => `${lines.join('\n')}\n`;

function head(page: string, summary: string): string[] {
  return [
    `.TH ${page.toUpperCase()} 1 "" "Gantry ${gantryVersion}" "Gantry Manual"`,
    '.ad l',
    '.nh',
    '.SH NAME',
    `${escaped(page)} \\- ${escaped(summary)}`,
    '.SH SYNOPSIS',
  ];
}

function commandPage(row: CommandRow): string[] {
  const { name, summary, flags = [], examples } = row;
  return [
    ...head(pageOf(row), summary),
    escaped(['gantry', name, flags.length > 0 && '[flags]', row.arguments].filter(Boolean).join(' ')),
    ...flagSection('FLAGS', flags),
    ...(examples ? ['.SH EXAMPLES', '.nf', escaped(examples.trimEnd().replace(/^ {2}/gm, '')), '.fi'] : []),
    '.SH SEE ALSO',
    '.BR gantry (1)',
  ];
}

function flagSection(title: string, flags: readonly CommandFlag[]): string[] {
  const entries = flags.flatMap(({ flags: syntax, description, choices, default: value }) => {
    const notes = [
      choices && `one of ${choices.join(', ')}`,
      typeof value === 'string' && `default: ${value}`,
    ].filter(Boolean);
    return [
      '.TP',
      `\\fB${escaped(syntax)}\\fR`,
      escaped(notes.length > 0 ? `${description} (${notes.join('; ')})` : description),
    ];
  });
  return entries.length > 0 ? [`.SH ${title}`, ...entries] : [];
}

/** Escapes what roff would take for a request, or would print as a character that a shell does not accept. */
export function escaped(text: string): string {
  const names: Record<string, string> = {
    '\\': '\\e',
    '-': '\\-',
    "'": '\\(aq',
    '`': '\\(ga',
    '~': '\\(ti',
    '^': '\\(ha',
  };
  return text
    .replace(
      /[\\'`~^-]|[^\n -~]/gu,
      (char) => names[char] ?? `\\[u${char.codePointAt(0)?.toString(16).toUpperCase().padStart(4, '0')}]`,
    )
    .replace(/^\./gm, '\\&.');
}
