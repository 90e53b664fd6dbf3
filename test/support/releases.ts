/** The commits that count as released, and their files. Today's code must open the data of each. */
import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** The commit of each version, oldest first. The preview has store format 1, and no recipes. */
export const commits = {
  preview: '58022bf',
  '0.1.0': '00a49da',
  '0.2.0': '3cd0727',
  '0.3.0': '75241d0f',
  '0.4.0': '108b8216',
  '0.5.0': 'e714c01c',
  '0.6.0': 'c1f951e4',
  '0.7.0': '48584076',
  '0.8.0': '12086014',
  '0.9.0': '55af8566',
  '0.10.0': 'c7765fd1',
  '0.11.0': 'a7cec280',
  '0.12.0': 'a534dd28',
  '0.13.0': '820ccabc',
} as const
export type Version = keyof typeof commits
export const versions = Object.keys(commits) as Version[]

/** The only release whose programs must keep working, and whose peers share an ensemble with today's. */
export const lastRelease = '0.13.0'

/** Returns true if the version is `first` or a later one. */
export function isAtLeast(version: Version, first: Version): boolean {
  return versions.indexOf(version) >= versions.indexOf(first)
}

const root = fileURLToPath(new URL('../../', import.meta.url))

/** Returns a folder with all files of the release, from the history of this clone. */
export function releaseFolder(version: Version): string {
  const commit = commits[version]
  const cache = join(root, 'node_modules/.cache/releases')
  const folder = join(cache, commit)
  if (existsSync(folder)) return folder
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status !== 0) {
    throw new Error(`this clone lacks the released commit ${commit}: run git fetch --unshallow`)
  }
  mkdirSync(cache, { recursive: true })
  const draft = mkdtempSync(`${folder}-`)
  const archive = execFileSync('git', ['archive', commit], { cwd: root, maxBuffer: 2 ** 28 })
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
