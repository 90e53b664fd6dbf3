/** The commits that count as released, and their files. Later versions must run their programs and open their data. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** Oldest first. The first has store format 1 and links of version 1. */
export const releases = [
  '58022bf',
  '00a49da',
  '3cd0727',
  '75241d0f',
  '108b8216',
  'e714c01c',
  'c1f951e4',
  '48584076',
  '12086014',
  '55af8566',
] as const
export type Release = (typeof releases)[number]

/** Returns this release and all later ones, oldest first. */
export function releasesSince(first: Release): Release[] {
  return releases.slice(releases.indexOf(first))
}

const root = fileURLToPath(new URL('../../', import.meta.url))

/** Returns a folder with all files of the release, from the history of this clone. */
export function releaseFolder(release: Release): string {
  const cache = join(root, 'node_modules/.cache/releases')
  const folder = join(cache, release)
  if (existsSync(folder)) return folder
  if (spawnSync('git', ['cat-file', '-e', `${release}^{commit}`], { cwd: root }).status !== 0) {
    throw new Error(`this clone lacks the released commit ${release}: run git fetch --unshallow`)
  }
  mkdirSync(cache, { recursive: true })
  const draft = mkdtempSync(`${folder}-`)
  const archive = execFileSync('git', ['archive', release], { cwd: root, maxBuffer: 2 ** 28 })
  execFileSync('tar', ['-x', '-C', draft], { input: archive })
  try {
    renameSync(draft, folder)
  } catch (error) {
    // Another process may have been faster.
    rmSync(draft, { recursive: true })
    if (!existsSync(folder)) throw error
  }
  return folder
}
