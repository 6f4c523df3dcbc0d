/** What frameworks and their tasks are called here: as they call themselves, as far as a name allows. Pure. */
import { createHash } from 'node:crypto';

/** So that names of tasks, which begin with it, can be host names. */
const maxFrameworkLength = 30;
const maxTaskLength = 63;

export function frameworkName(given: string): string {
  return plain(given).slice(0, maxFrameworkLength).replace(/-+$/, '') || 'framework';
}

/** Two ids of a framework never have one name: what is changed or cut ends with a digest of the id. */
export function taskName(framework: string, taskId: string): string {
  const name = `${framework}-${taskId}`;
  if (name.length <= maxTaskLength && plain(taskId) === taskId) return name;
  const digest = createHash('sha256').update(taskId).digest('hex').slice(0, 8);
  const room = maxTaskLength - framework.length - digest.length - 2;
  // Many begin with the framework themselves.
  const own = plain(taskId).replace(new RegExp(`^${framework}-`), '');
  const start = own.slice(0, room).replace(/-+$/, '');
  return [framework, ...(start === '' ? [] : [start]), digest].join('-');
}

/** What a name may have, of any words. */
export function plain(text: string): string {
  return text
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-+|-+$/g, '');
}
