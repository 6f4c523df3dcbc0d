/** Generates cli.md from the command table. */
import type { CommandRow } from '../../cli/command.ts';
import { commandTable } from '../../cli/command-table.ts';
import { globalFlags, groups } from '../../cli/program.ts';
import { flagTable } from './flag-table.ts';
import { anchor, code, codeBlock, codeList, page, paragraph, sentence, table } from './markdown.ts';

export function cliPage(): string {
  const sections = [...new Set(commandTable.map(({ section = '' }) => section))].map((title) => ({
    title,
    rows: commandTable.filter(({ section }) => section === title),
  }));
  return page('Command-line reference', code('cli/command-table.ts'), [
    paragraph(`This page lists every command of the \`gantry\` program. Add \`--help\` to a command to see the
      same text in a terminal. In a usage line, \`<name>\` is a required argument, \`[name]\` is an optional
      one, and \`...\` allows several. The other programs are in [Component flags](components.md).`),
    paragraph(
      `On a command with \`--timeout\`, \`--wait DURATION\` is an alias of \`--wait --timeout DURATION\`.`,
    ),
    table(
      ['Section', 'Commands'],
      sections.map(({ title, rows }) => [
        `[${title}](${anchor(title)})`,
        [...new Set(rows.map(firstWord))].map(commandLink).join(', '),
      ]),
    ),
    '## Global flags',
    'Every command accepts these flags.',
    flagTable(globalFlags),
    ...sections.flatMap(({ title, rows }) => [
      `## ${title}`,
      ...rows.flatMap((row) => [...groupBlocks(row, rows), ...commandBlocks(row)]),
    ]),
  ]);
}

const firstWord = ({ name }: CommandRow): string => name.split(' ')[0] ?? name;

const commandLink = (name: string): string => `[${name}](${anchor(`gantry ${name}`)})`;

/** Introduces a group of subcommands, such as `gantry image`, if `row` is the first of the group. */
function groupBlocks(row: CommandRow, rows: readonly CommandRow[]): string[] {
  const group = firstWord(row);
  const members = rows.filter(({ name }) => name.startsWith(`${group} `));
  if (members[0] !== row) return [];
  const links = members.map(({ name }) => commandLink(name)).join(', ');
  return [`### gantry ${group}`, paragraph(`${sentence(groups[group] ?? group)} Subcommands: ${links}.`)];
}

function commandBlocks(row: CommandRow): string[] {
  const { name, summary, flags = [], aliases, isDefault, examples, requires } = row;
  const notes = [
    sentence(summary),
    requires && `Runs only on ${requires}.`,
    aliases && `Aliases: ${codeList(aliases)}.`,
    isDefault && `This is the default subcommand of ${code(firstWord(row))}.`,
  ];
  return [
    `### gantry ${name}`,
    paragraph(notes.filter(Boolean).join(' ')),
    codeBlock(['gantry', name, flags.length > 0 && '[flags]', row.arguments].filter(Boolean).join(' ')),
    flagTable(flags),
    ...(examples ? ['Examples:', codeBlock(examples.trimEnd().replace(/^ {2}/gm, ''))] : []),
  ];
}
