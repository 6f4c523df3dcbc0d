/**
 * Formats times in the browser's time zone, with a 24-hour clock. This avoids `Intl`, whose first use delays a
 * page by tens of milliseconds.
 */
const months = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];

const twoDigits = (value: number): string => String(value).padStart(2, '0');

/** Formats a time given in milliseconds since the epoch. The full form is `5 Mar, 09:07:02`. */
export function timeText(epochMs: number, form: 'day' | 'minute' | 'both' | 'full'): string {
  const date = new Date(epochMs);
  const day = `${date.getDate()} ${months[date.getMonth()]}`;
  const minute = `${twoDigits(date.getHours())}:${twoDigits(date.getMinutes())}`;
  const both = `${day}, ${minute}`;
  return { day, minute, both, full: `${both}:${twoDigits(date.getSeconds())}` }[form];
}
