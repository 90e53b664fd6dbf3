/** Times in tables. */

/** Returns a time in UTC, to the second; `-` if there is none. */
export function timeText(ms: number | undefined): string {
  return ms === undefined ? '-' : new Date(ms).toISOString().slice(0, 19) + 'Z'
}
