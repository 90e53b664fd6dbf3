/**
 * Finds the mistakes with which a URL of shared storage still parses, but means something else than it seems to: a misspelt
 * setting, a wrong separator, a variable that nothing has expanded, or a comment. url-spelling.ts knows the names.
 *
 * A service may already have its data where such a URL leads. So each mistake has two repairs: what was meant, and what
 * the URL says. Both are made from the raw text, so percent-encoding any character makes it deliberate.
 */
import type { Spelling } from './url-spelling.ts'

export interface Mistakes {
  /** One clause for each. They quote no value, which could be part of a password. */
  readonly flaws: readonly string[]
  /** The URL as it was meant. A variable has become `<NAME>`. */
  readonly corrected: string
  /** A URL without mistakes that means what the given one says. */
  readonly literal: string
}

/** A path or a setting, repaired in both ways. */
interface Repair {
  readonly flaws: readonly string[]
  /** The part itself, and then the settings that it has swallowed. */
  readonly corrected: readonly string[]
  /** `undefined` for a setting that has no effect. */
  readonly literal: string | undefined
}

const urlForm = /^(\w+:(?:\/\/[^/?#]*)?)([^?#]*)(?:\?([^#]*))?(?:#(.*))?$/s
/** As shells, Kubernetes and templates write one, or the placeholder of a corrected URL. */
const variable = /\$\{[^}]*\}|\$\([^)]*\)|\$[A-Z_][A-Z\d_]*|\{\{.*?\}\}|<\w+>/g
/** What may be a further setting within a path or a value. */
const innerSetting = /(&amp;|[?&;,\s])\s*([\w.-]+)=/g
const secretWord = /(?:password|passwd|pwd|secret|token|signature|\bsig|(?<!ssl)key)/.source
const secretName = new RegExp(`${secretWord}$`, 'i')
const secretValue = new RegExp(`(${secretWord}=).*`, 'is')

/** Returns no flaws if the URL has none of these mistakes. */
export function mistakesIn(text: string, spelling: Spelling): Mistakes {
  const hasComment = /^[^#]*\s#/.test(text)
  const meant = hasComment ? text.replace(/\s+#.*/s, '') : text.replaceAll('#', '%23')
  // A parser drops the rest from # on, but keeps the spaces before it.
  const said = text.replace(/(\s*)#.*/s, (_, spaces: string) => encodeURIComponent(spaces))
  const { flaws, corrected } = repairUrl(meant, spelling)
  const all = new Set(flaws)
  if (hasComment) all.add('it ends with a comment, and the space before the # counts')
  else if (text.includes('#')) all.add('its rest from # on has no effect')
  return { flaws: [...all], corrected, literal: repairUrl(said, spelling).literal }
}

function repairUrl(text: string, spelling: Spelling): Mistakes {
  const [, origin = '', path = '', query = ''] = urlForm.exec(text) ?? []
  // A password can contain anything.
  const hostStart = origin.lastIndexOf('@') + 1
  const [login, host] = [origin.slice(0, hostStart), origin.slice(hostStart)]
  const ofPath = repairText(host + path, spelling, true)
  const pairs = query.split(spelling.separator).filter((one) => one !== '')
  const repairs = [ofPath, ...pairs.map((pair) => repairSetting(pair, spelling))]
  const urlOf = ([place = '', ...settings]: readonly string[]): string =>
    login + place + (settings.length > 0 ? `?${settings.join('&')}` : '')
  return {
    flaws: repairs.flatMap(({ flaws }) => flaws),
    corrected: urlOf(repairs.flatMap(({ corrected }) => corrected)),
    literal: urlOf(repairs.flatMap(({ literal }) => literal ?? [])),
  }
}

function repairSetting(pair: string, spelling: Spelling): Repair {
  const [, given = '', equals = '', value = ''] = /^([^=]*)(=?)(.*)$/s.exec(pair) ?? []
  const name = spelling.correct(given) ?? given
  const repair = secretName.test(name)
    ? { flaws: [], corrected: [value], literal: value }
    : repairText(value, spelling, spelling.matters(name))
  const [own = '', ...swallowed] = repair.corrected
  if (name === given) {
    const corrected = [name + equals + own, ...swallowed]
    return { flaws: repair.flaws, corrected, literal: name + equals + repair.literal }
  }
  // Quotes around the whole setting end in its value.
  const corrected = [`${name}=${own.replace(/["']$/, '')}`, ...swallowed]
  return { flaws: [`${name} is misspelt`, ...repair.flaws], corrected, literal: undefined }
}

/** Repairs a path or a value. Its variables only count if it `matters` to Conclave. */
function repairText(
  text: string,
  spelling: Spelling,
  matters: boolean,
): Repair & { readonly literal: string } {
  const flaws: string[] = []
  let [corrected, literal] = [text, text]
  if (matters && text.search(variable) >= 0) {
    flaws.push('it has a variable that nothing has expanded')
    corrected = text.replace(variable, (one) => `<${/\w+/.exec(one)?.[0] ?? 'VALUE'}>`)
    literal = text.replace(variable, (one) => encodeURIComponent(one))
  }
  const nameAfter = (separator: string, name: string): string | undefined =>
    spelling.correct(name) ?? (/[?&]/.test(separator) ? name : undefined)
  const parts = corrected.replace(innerSetting, (all, separator: string, given: string) => {
    const name = nameAfter(separator, given)
    if (name === undefined) return all
    flaws.push(`${spelling.matters(name) ? name : 'a setting'} follows a wrong separator`)
    return `\0${name}=`
  })
  return {
    flaws,
    corrected: parts.split('\0'),
    literal: literal.replace(innerSetting, (all, separator: string, given: string) =>
      nameAfter(separator, given) === undefined ? all : all.replace('=', '%3D'),
    ),
  }
}

/** Returns true if the URL seems to have a password or another secret. */
export function hasSecret(url: string): boolean {
  return /:\/\/[^:/@]*:.*@/s.test(url) || secretValue.test(url)
}

/** Replaces passwords and other secrets by `***`. */
export function masked(url: string, spelling: Spelling): string {
  const parts = url.replace(/^(\w+:\/\/[^:/@]*:)[^/?#]*@/, '$1***@').split(/(?=[?&])/)
  let isAfterSecret = false
  const shown = parts.map((part) => {
    const name = /^.([^=]*)/s.exec(part)?.[1] ?? ''
    // A raw & makes the rest of a password look like a setting.
    const isKnown = spelling.matters(spelling.correct(name) ?? name) || secretName.test(name)
    if (isAfterSecret && !isKnown) return ''
    isAfterSecret = secretValue.test(part)
    return part.replace(secretValue, '$1***')
  })
  return shown.join('')
}
