/** Substitutes variables in text by the rules of the Compose specification. */

export interface Variables {
  get(name: string): string | undefined;
  /** Called for a variable that has neither a value nor a default, and so becomes empty. */
  onUnset(name: string): void;
}

const maxDepth = 32;
/** Limits a value, because variables of an env file can refer to each other, and so double in length with each line. */
const maxLength = 1024 ** 2;

/** Throws Error if an expression is malformed, or a required variable is missing. */
export function interpolate(text: string, variables: Variables): string {
  const reference = /\$(\$|\{|[A-Za-z_]\w*)/g;
  let result = '';
  let done = 0;
  for (let found = reference.exec(text); found; found = reference.exec(text)) {
    const [, word = ''] = found;
    result += text.slice(done, found.index);
    if (word === '{') {
      const end = closingBrace(text, reference.lastIndex);
      result += evaluate(text.slice(reference.lastIndex, end), variables);
      reference.lastIndex = end + 1;
    } else result += word === '$' ? '$' : evaluate(word, variables);
    done = reference.lastIndex;
    if (result.length > maxLength) throw new Error('the value is longer than 1 MiB');
  }
  return result + text.slice(done);
}

function closingBrace(text: string, start: number): number {
  for (let at = start, depth = 1; at < text.length; at++) {
    if (text[at] === '{' && ++depth > maxDepth) throw new Error('variables are nested too deeply');
    if (text[at] === '}' && --depth === 0) return at;
  }
  throw new Error('a variable has no closing brace; write $$ for a literal $');
}

function evaluate(expression: string, variables: Variables): string {
  const [, name, colon, operator, operand = ''] =
    /^([A-Za-z_]\w*)(?:(:?)([-+?])(.*))?$/s.exec(expression) ?? [];
  if (name === undefined)
    throw new Error(
      `invalid variable \${${expression}}: expected \${NAME} or \${NAME:-default}; write $$ for a literal $`,
    );
  const value = variables.get(name);
  const isSet = value !== undefined && !(colon && value === '');
  if (operator === '+') return isSet ? interpolate(operand, variables) : '';
  if (isSet) return value;
  if (operator === '-') return interpolate(operand, variables);
  if (operator === '?') {
    const advice = interpolate(operand, variables) || 'set it in the environment or in .env';
    throw new Error(`the required variable ${name} has no value: ${advice}`);
  }
  variables.onUnset(name);
  return '';
}
