/** The oldest version of Node.js that runs Conclave, as package.json has it. */

/** Encoded as one number for comparison: 26.1.0 is 26_001_000. */
export const minNodeVersion = 26_000_000

/** Returns the number of a version such as `v26.1.0`; `null` if the text has none. */
export function versionNumber(text: string): number | null {
  const [, major, minor, patch] = /^v?(\d+)\.(\d+)\.(\d+)/.exec(text) ?? []
  return major === undefined ? null : Number(major) * 1e6 + Number(minor) * 1e3 + Number(patch)
}

/** Returns a version as text. */
export function versionText(number: number): string {
  return [number / 1e6, (number / 1e3) % 1e3, number % 1e3].map(Math.floor).join('.')
}
