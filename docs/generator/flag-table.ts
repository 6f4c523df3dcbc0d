/** Formats command-line flags as a Markdown table. */
import type { CommandFlag } from '../../cli/command-flags.ts';
import { code, codeList, sentence, table } from './markdown.ts';

export interface DocumentedFlag extends CommandFlag {
  /** The environment variable that sets the flag. */
  envVar?: string;
}

/** Matches a default that the help text states because the parser does not apply it. */
const statedDefault = / \(default:? ([^)]+)\)$/;

export function flagTable(flags: readonly DocumentedFlag[]): string {
  return table(['Flag', 'Default', 'Description'], flags.map(flagRow));
}

function flagRow(flag: DocumentedFlag): string[] {
  const { choices, repeatable, envVar, description } = flag;
  // A long default reads better in the description than in a narrow column.
  const stated = statedDefault.exec(description)?.[1];
  const isShort = stated !== undefined && /^(\d+|now|none|no limit)$/.test(stated);
  const notes = [
    sentence(isShort ? description.replace(statedDefault, '') : description),
    choices && `One of ${codeList(choices)}.`,
    repeatable && !description.includes('repeated') && 'May be repeated.',
    envVar && `Environment variable: ${code(envVar)}.`,
  ];
  const shortDefault = isShort ? stated.replace(/^\d+$/, code) : '';
  return [
    code(flag.flags),
    flag.default === undefined ? shortDefault : code(String(flag.default)),
    notes.filter(Boolean).join(' '),
  ];
}
