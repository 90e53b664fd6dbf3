/** Projects with the package from its tarball, in a folder that is deleted when this process exits. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Project, run } from '../../../package/install/project.ts'
import { root } from '../../../support/source-files.ts'

export const scratch = mkdtempSync(join(tmpdir(), 'conclave-projects-'))
process.once('exit', () => rmSync(scratch, { recursive: true, force: true, maxRetries: 5 }))

let packed: Promise<string> | undefined

export async function newProject(name: string): Promise<Project> {
  packed ??= run('npm', ['pack', '--pack-destination', scratch], { cwd: root })
  const project = new Project(join(scratch, name))
  await project.install([join(scratch, (await packed).trim().split('\n').at(-1) ?? '')])
  return project
}
