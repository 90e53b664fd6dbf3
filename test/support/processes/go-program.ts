/** Builds programs in Go with the modules of a go.mod. */
import { execFile } from 'node:child_process'
import { readdir, readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { installed } from './installed.ts'

/**
 * Returns the executable of a package: a folder of the module, such as `.`, or the import path of a tool in its
 * go.mod. It is built again when their files change.
 */
export async function goProgram(module: string, program: string): Promise<string> {
  const isOurs = program.startsWith('.')
  const names = isOurs ? await readdir(join(module, program)) : []
  const sources = names.filter((name) => name.endsWith('.go')).map((name) => join(program, name))
  const contents = await Promise.all(
    ['go.mod', 'go.sum', ...sources].map((name) => readFile(join(module, name))),
  )
  const name = `go-${basename(join(module, program))}`
  const folder = await installed(name, Buffer.concat(contents), (into) => {
    const options = ['build', '-o', join(into, 'program'), program]
    return promisify(execFile)('go', options, { cwd: module })
  })
  return join(folder, 'program')
}
