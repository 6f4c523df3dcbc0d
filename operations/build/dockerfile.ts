/** Splits a Dockerfile into instructions by BuildKit's rules. Variables stay as they are written. Pure functions. */
import { ApiError } from '../../api/meta/api-error.ts';
import { tryParseJson } from '../../lib/json.ts';

export interface Heredoc {
  name: string;
  /** The lines between the instruction and the delimiter. */
  text: string;
  /** True for `<<-EOF`, which removes leading tabs. */
  stripsTabs: boolean;
  /** True for `<<"EOF"`, which turns off variable substitution. */
  isQuoted: boolean;
}

export interface Instruction {
  /** In upper case. */
  keyword: string;
  line: number;
  /** The whole instruction on one line. */
  written: string;
  /** The leading words such as `--from=build`, without their quotes. */
  flags: string[];
  /** The text after the flags. */
  rest: string;
  /** Set if `rest` is a JSON list of strings. */
  list?: string[] | undefined;
  heredocs: Heredoc[];
}

export interface Dockerfile {
  /** The character that continues a line and escapes the next character. */
  escape: string;
  instructions: Instruction[];
}

const keywords = new Set(
  'ADD ARG CMD COPY ENTRYPOINT ENV EXPOSE FROM HEALTHCHECK LABEL MAINTAINER ONBUILD RUN SHELL STOPSIGNAL USER VOLUME WORKDIR'.split(
    ' ',
  ),
);

export function errorAtLine(line: number, problem: string): ApiError {
  return new ApiError('BadRequest', `line ${line} of the Dockerfile: ${problem}`);
}

/** Throws ApiError BadRequest. */
export function parseDockerfile(text: string): Dockerfile {
  const lines = text.split(/\r?\n/);
  const mark = escapeCharacterOf(lines);
  const instructions: Instruction[] = [];
  let [joined, line] = ['', 0];
  for (let index = 0; index < lines.length; index++) {
    const current = lines[index]!;
    const isBlank = /^\s*(#|$)/.test(current);
    if (!isBlank && joined === '') line = index + 1;
    const trimmed = current.trimEnd();
    const continues = isBlank || (trimmed.endsWith(mark) && !trimmed.endsWith(mark + mark));
    if (!isBlank) joined += continues ? trimmed.slice(0, -1) : current;
    if (joined.trim() === '' || (continues && index < lines.length - 1)) continue;
    const instruction = parseInstruction(joined, line);
    index = readHeredocs(instruction, lines, index);
    instructions.push(instruction);
    joined = '';
  }
  return { escape: mark, instructions };
}

/** Returns the escape character that the directives at the top of the file set. Throws for an unknown `# syntax`. */
function escapeCharacterOf(lines: readonly string[]): string {
  let mark = '\\';
  for (const [index, line] of lines.entries()) {
    const [, name, value = ''] = /^\s*#\s*(syntax|escape|check)\s*=\s*(\S+)/i.exec(line) ?? [];
    if (name === undefined) break;
    if (/syntax/i.test(name) && !/(^|\/)docker\/dockerfile(-upstream)?($|[:@])/.test(value))
      throw errorAtLine(
        index + 1,
        `the frontend ${value} needs BuildKit; only docker/dockerfile is supported`,
      );
    if (/escape/i.test(name)) mark = value;
    if (mark !== '\\' && mark !== '`') throw errorAtLine(index + 1, 'the escape character must be \\ or `');
  }
  return mark;
}

/** Parses an instruction whose lines are already joined. Throws ApiError BadRequest. */
export function parseInstruction(text: string, line: number): Instruction {
  const written = text.trim();
  const first = written.split(/\s/, 1)[0]!;
  const keyword = first.toUpperCase();
  if (!keywords.has(keyword)) throw errorAtLine(line, `unknown instruction ${first.slice(0, 50)}`);
  const flags: string[] = [];
  let rest = written.slice(first.length).trimStart();
  for (const word of splitWords(rest)) {
    if (!word.startsWith('--')) break;
    rest = rest.slice(word.length).trimStart();
    if (word === '--') break;
    flags.push(withoutQuotes(word));
  }
  const isReset = rest === '' && (keyword === 'CMD' || keyword === 'ENTRYPOINT');
  return { keyword, line, written, flags, rest, list: isReset ? [] : listOf(rest), heredocs: [] };
}

/** Splits at white space outside of quotes. The words keep their quotes and escape characters. */
export function splitWords(text: string, mark = '\\'): string[] {
  const words: string[] = [];
  let [word, quote] = ['', ''];
  for (let at = 0; at < text.length; at++) {
    const character = text[at]!;
    if (quote === '' && /\s/.test(character)) {
      if (word !== '') words.push(word);
      word = '';
      continue;
    }
    word += character;
    if (character === mark && quote !== "'") word += text[++at] ?? '';
    else if (character === quote) quote = '';
    else if (quote === '' && `"'`.includes(character)) quote = character;
  }
  return word === '' ? words : [...words, word];
}

function withoutQuotes(word: string): string {
  return word.replace(/\\(.)|"([^"]*)"|'([^']*)'/g, '$1$2$3');
}

/** Parses a JSON list, which only a comment or a semicolon may follow. `[ "$A" ] && make` is a shell command. */
function listOf(text: string): string[] | undefined {
  const [json] = /^\[[\s,]*(?:"[^"\\]*(?:\\.[^"\\]*)*"[\s,]*)*\]/.exec(text) ?? [];
  if (json === undefined || !/^\s*(;\s*)?(#|$)/.test(text.slice(json.length))) return undefined;
  return tryParseJson<string[]>(json);
}

/** Adds the instruction's here-documents, which start after `lines[index]`. Returns the index of their last line. */
function readHeredocs(instruction: Instruction, lines: readonly string[], index: number): number {
  const { keyword, rest, list, line } = instruction;
  if (list || !['RUN', 'COPY', 'ADD', 'ONBUILD'].includes(keyword)) return index;
  const words = splitWords(rest);
  let last = index;
  for (const [position, word] of words.entries()) {
    const [, dash, attached] = /^\d*<<(-?)([^<]*)$/.exec(word) ?? [];
    const delimiter = attached === '' ? words[position + 1] : attached;
    if (delimiter === undefined) continue;
    const name = withoutQuotes(delimiter);
    let end = last + 1;
    while (end < lines.length && (dash ? lines[end]!.replace(/^\t+/, '') : lines[end]) !== name) end++;
    // A `<<` followed by a space and without a closing line may be the shift operator, as in `$(( 1 << 2 ))`.
    if (end === lines.length && attached === '') continue;
    if (end === lines.length) throw errorAtLine(line, `the here-document has no closing line ${name}`);
    const text = lines.slice(last + 1, end).map((each) => `${each}\n`);
    instruction.heredocs.push({
      name,
      text: text.join(''),
      stripsTabs: dash === '-',
      isQuoted: name !== delimiter,
    });
    last = end;
  }
  return last;
}
