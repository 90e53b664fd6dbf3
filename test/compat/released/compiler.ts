/** Makes programs of the TypeScript compiler that share the files which never change during a run. */
import ts from 'typescript'

const parsed = new Map<string, ts.SourceFile | undefined>()

/**
 * Like `ts.createProgram`, but reads each file below a `node_modules` only once: the standard library, the types of Node
 * and of the hosts, the installed package and the sources of the releases. Parsing them is most of the work of a program.
 */
export function programOf(files: readonly string[], options: ts.CompilerOptions): ts.Program {
  const host = ts.createCompilerHost(options)
  return ts.createProgram(files, options, {
    ...host,
    getSourceFile(path, ...rest) {
      if (!path.includes('/node_modules/')) return host.getSourceFile(path, ...rest)
      if (!parsed.has(path)) parsed.set(path, host.getSourceFile(path, ...rest))
      return parsed.get(path)
    },
  })
}
