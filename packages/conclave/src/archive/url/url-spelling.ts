/** The names of the settings in a URL of shared storage, and which of them a misspelt one means. */
import { editDistance } from '@conclave/runtime'
import { decode } from './postgres-url.ts'

export interface Spelling {
  /** What separates two settings. */
  readonly separator: RegExp
  /** Returns the setting that this name is or resembles; `undefined` if there is none. */
  correct(name: string): string | undefined
  /** Returns true for a setting that Conclave reads. */
  matters(name: string): boolean
}

/** Without these, a connection is less safe than its URL looks. */
const tlsSettings = ['sslmode', 'sslrootcert', 'sslcert', 'sslkey', 'sslaccept', 'channel_binding']
/** The other settings of drivers that Conclave reads. They are not checked, since such words also occur within `options`. */
const driverSettings =
  'host port dbname user options ssl sslidentity target_session_attrs schema currentSchema search_path'.split(
    ' ',
  )
/** Also matches `concalve` and `conclav`. */
const ownStart = /^con[aclve]{3,6}$/

/** In a bucket's URL, all settings are Conclave's. */
export function bucketSpelling(known: readonly string[]): Spelling {
  return {
    separator: /&/,
    correct: (name) => (known.includes(decode(name)) ? name : nearest(lettersOf(name), known)),
    matters: (name) => known.includes(decode(name)),
  }
}

/** A database's URL also has the settings of other drivers. `own` can follow `conclave.`. */
export function postgresSpelling(own: readonly string[]): Spelling {
  const read = [...own.map((one) => `conclave.${one}`), ...tlsSettings, ...driverSettings]
  // A bare `port` is the database's.
  const bare = own.filter((one) => one !== 'port')
  const matters = (name: string): boolean => read.includes(decode(name))
  return {
    separator: /[&?]/,
    matters,
    correct(name) {
      if (matters(name)) return driverSettings.includes(name) ? undefined : name
      const letters = lettersOf(name)
      const rests = [6, 7, 8, 9]
        .filter((length) => ownStart.test(letters.slice(0, length)))
        .map((length) => letters.slice(length))
      const meant =
        rests.map((rest) => nearest(rest, own)).find(Boolean) ??
        nearest(letters, bare) ??
        // No other driver has such a setting. The check of the names then lists the known ones.
        /^conclave[\W_]*(\w+)$/i.exec(name)?.[1]
      return meant === undefined ? nearest(letters, tlsSettings) : `conclave.${meant}`
    },
  }
}

/**
 * Ignores case and punctuation. A longer name may also have one wrong letter, or its letters in another order. More would
 * catch the settings of other drivers, such as `sslcrl`.
 */
function nearest(letters: string, known: readonly string[]): string | undefined {
  const sorted = (text: string): string => text.split('').sort().join('')
  return known.find((one) => {
    const right = lettersOf(one)
    if (right.length < 6) return letters === right
    return editDistance(letters, right) <= 1 || sorted(letters) === sorted(right)
  })
}

/** `amp;` is what remains of an `&` that was copied from HTML. */
function lettersOf(name: string): string {
  return decode(name)
    .toLowerCase()
    .replace(/amp;|[^a-z]/g, '')
}
