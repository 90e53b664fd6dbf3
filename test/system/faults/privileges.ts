/** Checks whether the machine has the programs and rights that a scenario needs. */
import { accessSync, constants } from 'node:fs'
import { delimiter, join } from 'node:path'
import type { EnsembleShape } from './ensemble.ts'

function isInstalled(program: string): boolean {
  return (process.env['PATH'] ?? '').split(delimiter).some((folder) => {
    try {
      accessSync(join(folder, program), constants.X_OK)
      return true
    } catch {
      return false
    }
  })
}

/** Returns what is missing for such an ensemble; an empty list if nothing is. */
export function lackingFor({ network, shim, diskMib }: EnsembleShape): string[] {
  const lacking: string[] = []
  const needs = (...programs: readonly string[]): void => {
    for (const program of programs) if (!isInstalled(program)) lacking.push(program)
  }
  const isRoot = process.getuid?.() === 0
  if ((network === 'namespaces' || diskMib !== undefined) && !isRoot) lacking.push('root')
  if (network === 'namespaces') needs('ip', 'tc', 'nft')
  if (diskMib !== undefined) needs('mount', 'umount')
  if (shim === true) needs('cc')
  needs('prlimit')
  return lacking
}
