/**
 * Writes code that is typed for the declarations of a release: it names every export, calls every signature, reads
 * every result and writes every option. Named types are imported from the package, as an application imports them.
 */
import { join } from 'node:path'
import ts from 'typescript'
import { programOf } from './compiler.ts'
import { entriesOf, sourceOptions } from './released-sources.ts'

/** One line of code, and the public name that it uses. */
export interface Use {
  readonly of: string
  readonly code: string
}

/** Applications pass a value in, or get it out. */
type Direction = 'in' | 'out'

const { InTypeAlias, NoTruncation, UseAliasDefinedOutsideCurrentScope } = ts.TypeFormatFlags

/** Returns the lines of one file for each entry. */
export function typedUses(folder: string): Use[][] {
  const entries = entriesOf(folder)
  const program = programOf([...entries.values()], sourceOptions(folder))
  const checker = program.getTypeChecker()
  const exported = [...entries].flatMap(([entry, source]) =>
    checker
      .getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(source)!)!)
      .map((alias) => {
        const symbol = alias.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(alias) : alias
        return { entry, name: alias.name, symbol }
      }),
  )
  const symbols = exported.map(({ symbol }) => symbol)
  const writer = new UseWriter(checker, join(folder, 'packages'), symbols)
  return [...entries.keys()].map((entry) => {
    const own = exported.filter((one) => one.entry === entry)
    // The compiler prints a type by the name of its declaration. Of two equal names, that of this entry wins.
    const imports = new Map<string, Use>()
    for (const { entry: from, name, symbol } of [...exported, ...own]) {
      for (const local of [symbol.name, name]) {
        imports.set(local, { of: name, code: `import { ${name} as ${local} } from '${from}'` })
      }
    }
    return [...imports.values(), ...own.flatMap(({ name, symbol }) => writer.usesOf(name, symbol))]
  })
}

class UseWriter {
  readonly #checker: ts.TypeChecker
  readonly #sources: string
  readonly #reached: Record<Direction, Set<ts.Type>> = { in: new Set(), out: new Set() }

  constructor(checker: ts.TypeChecker, sources: string, exported: readonly ts.Symbol[]) {
    this.#checker = checker
    this.#sources = sources
    for (const symbol of exported) {
      if (symbol.flags & ts.SymbolFlags.Value) this.#reach(checker.getTypeOfSymbol(symbol), 'out')
      if (symbol.flags & ts.SymbolFlags.Class) {
        this.#reach(checker.getDeclaredTypeOfSymbol(symbol), 'out')
      }
    }
  }

  usesOf(name: string, symbol: ts.Symbol): Use[] {
    const uses: Use[] = []
    if (symbol.flags & ts.SymbolFlags.Value) uses.push(...this.#usesOfValue(name, symbol))
    if (symbol.flags & ts.SymbolFlags.Type) uses.push(...this.#usesOfType(name, symbol))
    return uses
  }

  #usesOfValue(name: string, symbol: ts.Symbol): Use[] {
    const type = this.#checker.getTypeOfSymbol(symbol)
    const codes = [
      ...this.#calls(type.getCallSignatures(), name, `typeof ${name}`),
      ...this.#public(type.getConstructSignatures()).map((one) => this.#call(one, `new ${name}`)),
    ]
    const members = this.#members(type).flatMap((member) =>
      this.#reads(member, `typeof ${name}`).map((code) => ({ of: `${name}.${member.name}`, code })),
    )
    return [...codes.map((code) => ({ of: name, code })), ...members]
  }

  #usesOfType(name: string, symbol: ts.Symbol): Use[] {
    const type = this.#checker.getDeclaredTypeOfSymbol(symbol)
    const declared = symbol.declarations?.find((one) => !ts.isVariableDeclaration(one))
    const parameters = ts
      .getEffectiveTypeParameterDeclarations(declared as ts.InterfaceDeclaration)
      .map((one) => this.#checker.getTypeAtLocation(one))
    const names = parameters.map((one) => this.#text(one))
    const self = names.length === 0 ? name : `${name}<${names.join()}>`
    const within = (code: string): string => `{ ${this.#erased(parameters)} ${code} }`
    // The options of a plugin are reached only through the types of its host.
    const isIn = this.#reached.in.has(type) || name.endsWith('PluginOptions')
    const isOut = this.#reached.out.has(type)
    if (symbol.flags & ts.SymbolFlags.TypeAlias) {
      const text = this.#text(type, InTypeAlias)
      return [{ of: name, code: within(`(value: ${text}): ${self} => value`) }]
    }
    const members = this.#members(type)
    const uses = (isOut || !isIn ? members : []).flatMap((member) =>
      this.#reads(member, self).map((code) => ({
        of: `${name}.${member.name}`,
        code: within(code),
      })),
    )
    // What the package both gives and takes, such as a session, may get more members.
    if (isIn && !isOut && !(symbol.flags & ts.SymbolFlags.Class)) {
      const fields = members.map((member) => {
        const mark = member.flags & ts.SymbolFlags.Optional ? '?' : ''
        return `${JSON.stringify(member.name)}${mark}: ${this.#text(this.#checker.getTypeOfSymbol(member))}`
      })
      const keys = members.map((member) => JSON.stringify(member.name))
      uses.push(
        { of: name, code: within(`(value: { ${fields.join('; ')} }): ${self} => value`) },
        { of: name, code: within(`(): readonly (keyof ${self})[] => [${keys.join()}]`) },
      )
    }
    return uses
  }

  /** Calls a method, or reads a property. */
  #reads(member: ts.Symbol, self: string): string[] {
    const type = this.#checker.getTypeOfSymbol(member)
    const key = JSON.stringify(member.name)
    const [value, declared] = [`(null! as ${self})[${key}]`, `(${self})[${key}]`]
    const signatures = type.getNonNullableType().getCallSignatures()
    if (signatures.length > 0)
      return this.#calls(signatures, `${value}!`, `NonNullable<${declared}>`)
    // A state or a reason may get more values, and must keep those that it had.
    const base = this.#checker.getBaseTypeOfLiteralType(type)
    const read = `(): ${this.#text(base)} => ${value}`
    return base === type ? [read] : [read, `(value: ${this.#text(type)}): ${declared} => value`]
  }

  /** Calls each overload, and wraps the function as decorators do. TypeScript gives those the last overload. */
  #calls(all: readonly ts.Signature[], callee: string, declared: string): string[] {
    const signatures = this.#public(all)
    const last = signatures.at(-1)
    if (last === undefined) return []
    const erased = this.#erased(last.typeParameters ?? [])
    const wrapper = `(...args: ${this.#arguments(last)}): Parameters<${declared}> => args`
    return [...signatures.map((one) => this.#call(one, callee)), `{ ${erased} ${wrapper} }`]
  }

  #call(signature: ts.Signature, callee: string): string {
    const parameters = (signature.typeParameters ?? []).map((one) => {
      const bound = one.getConstraint()
      return `${this.#text(one)}${bound === undefined ? '' : ` extends ${this.#text(bound)}`},`
    })
    const generic = parameters.length === 0 ? '' : `<${parameters.join(' ')}>`
    const result = this.#text(signature.getReturnType())
    return `${generic}(...args: ${this.#arguments(signature)}): ${result} => ${callee}(...args)`
  }

  /** Returns the parameters as a tuple. */
  #arguments(signature: ts.Signature): string {
    const elements = signature.parameters.map((parameter, index) => {
      const node = parameter.valueDeclaration as ts.ParameterDeclaration
      const type = this.#text(this.#checker.getTypeOfSymbol(parameter))
      if (node.dotDotDotToken !== undefined) return `...rest: ${type}`
      return `a${index}${this.#checker.isOptionalParameter(node) ? '?' : ''}: ${type}`
    })
    return `[${elements.join(', ')}]`
  }

  /** Declares type parameters as their constraints. */
  #erased(parameters: readonly ts.Type[]): string {
    const declare = (one: ts.Type): string =>
      `type ${this.#text(one)} = ${this.#text(one.getConstraint() ?? this.#checker.getUnknownType())};`
    return parameters.map(declare).join(' ')
  }

  /** Notes the direction of this type, and of the types in it. */
  #reach(type: ts.Type, direction: Direction): void {
    if (this.#reached[direction].has(type)) return
    this.#reached[direction].add(type)
    const reach = (inner: ts.Type): void => this.#reach(inner, direction)
    if (type.isUnionOrIntersection()) return type.types.forEach(reach)
    if (!(type.flags & ts.TypeFlags.Object)) return
    const { target } = type as Partial<ts.TypeReference>
    if (target !== undefined && target !== type) {
      this.#checker.getTypeArguments(type as ts.TypeReference).forEach(reach)
      return reach(target)
    }
    for (const member of this.#members(type)) reach(this.#checker.getTypeOfSymbol(member))
    for (const one of this.#public([
      ...type.getCallSignatures(),
      ...type.getConstructSignatures(),
    ])) {
      reach(one.getReturnType())
      for (const parameter of one.parameters) {
        this.#reach(this.#checker.getTypeOfSymbol(parameter), direction === 'in' ? 'out' : 'in')
      }
    }
  }

  #members(type: ts.Type): ts.Symbol[] {
    return type
      .getProperties()
      .filter(
        ({ name, valueDeclaration }) => !/^(#|__@)/.test(name) && this.#isPublic(valueDeclaration),
      )
  }

  #public(signatures: readonly ts.Signature[]): ts.Signature[] {
    return signatures.filter(({ declaration }) => this.#isPublic(declaration))
  }

  #isPublic(node: ts.Node | undefined): boolean {
    if (node?.getSourceFile().fileName.startsWith(this.#sources) !== true) return false
    return !ts.getJSDocTags(node).some(({ tagName }) => tagName.text === 'internal')
  }

  #text(type: ts.Type, flag = UseAliasDefinedOutsideCurrentScope): string {
    return this.#checker.typeToString(type, undefined, flag | NoTruncation)
  }
}
