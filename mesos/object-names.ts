/**
 * Pure functions that derive valid object names from Mesos framework names and task IDs, changing them as
 * little as possible.
 */
import { sha256Hex } from '../lib/sha256.ts';

/**
 * The maximum length of a framework name. Task names start with the framework name, and must stay short
 * enough to be valid host names.
 */
const maxFrameworkLength = 30;
const maxTaskLength = 63;

export function frameworkName(given: string): string {
  return sanitizeName(given).slice(0, maxFrameworkLength).replace(/-+$/, '') || 'framework';
}

/**
 * Returns the Task object's name for a Mesos task ID. If the ID has to be altered or truncated, the name gets
 * a hash suffix. The suffix keeps names unique within a framework.
 */
export function taskName(framework: string, taskId: string): string {
  const name = `${framework}-${taskId}`;
  if (name.length <= maxTaskLength && sanitizeName(taskId) === taskId) return name;
  const digest = sha256Hex(taskId, 8);
  const maxLength = maxTaskLength - framework.length - digest.length - 2;
  // Many Mesos task IDs already start with the framework name. Strip that prefix, so that the framework name
  // does not appear twice in the Task object's name.
  const own = sanitizeName(taskId).replace(new RegExp(`^${framework}-`), '');
  const start = own.slice(0, maxLength).replace(/-+$/, '');
  return [framework, ...(start === '' ? [] : [start]), digest].join('-');
}

/**
 * Converts arbitrary text to a string of lowercase letters, digits and hyphens, for use in an object name.
 */
export function sanitizeName(text: string): string {
  return text
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .replace(/^-+|-+$/g, '');
}
