/** Formats dates and times for display in the local time zone. */

const two = (value: number): string => String(value).padStart(2, '0');

/** Formats the local date, such as `2026-12-24`. */
export function dayText(date: Date): string {
  return [date.getFullYear(), date.getMonth() + 1, date.getDate()].map(two).join('-');
}

/** Formats the local time of day, such as `14:02:05`. */
export function clockText(date: Date): string {
  return [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':');
}
