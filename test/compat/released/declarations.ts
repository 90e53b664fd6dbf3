/** Checks that code which is typed for a release compiles with the installed package. */
import assert from 'node:assert/strict'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import type { Project } from '../../package/install/project.ts'
import { releaseFolder, type Release } from '../../support/releases.ts'
import { programOf } from './compiler.ts'
import { applicationOptions, sourceOptions } from './released-sources.ts'
import { typedUses, type Use } from './typed-uses.ts'

/** The lines of files, by their paths. */
type Files = ReadonlyMap<string, readonly Use[]>

/** Returns how many lines it has checked. */
export function checkDeclarations(project: Project, release: Release): number {
  const folder = releaseFolder(release)
  const files: Files = new Map(
    typedUses(folder).map((uses, index) => {
      const name = `uses-${release}-${index}.mts`
      project.write(name, uses.map(({ code }) => `${code};\n`).join(''))
      return [join(project.folder, name), uses]
    }),
  )
  // No application can name a type that the release does not export. The rest of such a line still counts.
  for (const [file, errors] of errorsOf(files, sourceOptions(folder))) {
    const names = [...errors.values()]
      .flat()
      .map((one) => /^Cannot find name '(\w+)'/.exec(one)?.[1])
    for (const name of new Set(names)) if (name) appendFileSync(file, `type ${name} = any;\n`)
  }
  const all = (options: ts.CompilerOptions): Map<Use, string[]> =>
    new Map([...errorsOf(files, options).values()].flatMap((errors) => [...errors]))

  const count = [...files.values()].flat().filter(({ code }) => !code.startsWith('import')).length
  const impossible = all(sourceOptions(folder))
  const share = `${impossible.size} of ${count} lines do not compile with ${release} itself`
  assert.ok(impossible.size < count / 20, share)

  const broken = [...all(applicationOptions)]
    .filter(([use]) => !impossible.has(use))
    .map(([{ of, code }, [message]]) => `${of}: ${code}\n  ${message}`)
  assert.ok(broken.length === 0, `this compiled with ${release}:\n${broken.join('\n')}`)
  return count - impossible.size
}

/** Returns the errors of each line of each file. */
function errorsOf(files: Files, options: ts.CompilerOptions): Map<string, Map<Use, string[]>> {
  const program = programOf([...files.keys()], options)
  const found = new Map<string, Map<Use, string[]>>()
  for (const [file, uses] of files) {
    const source = program.getSourceFile(file)!
    assert.equal(program.getSyntacticDiagnostics(source).length, 0, `${file} is no TypeScript`)
    const errors = new Map<Use, string[]>()
    for (const { start = 0, messageText } of program.getSemanticDiagnostics(source)) {
      const use = uses[source.getLineAndCharacterOfPosition(start).line]!
      const message = ts.flattenDiagnosticMessageText(messageText, '\n  ')
      errors.set(use, [...(errors.get(use) ?? []), message])
    }
    found.set(file, errors)
  }
  return found
}
