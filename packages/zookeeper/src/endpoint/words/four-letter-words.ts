/**
 * Answers ZooKeeper's four-letter words, which operators and their tools send to the client port. The
 * answer is text, then the connection is closed. Only the words on a list are answered; ZooKeeper's
 * default list has only `srvr`. The texts equal those of ZooKeeper 3.9.5, without the lines that have no
 * meaning here.
 */
import type { EndpointView } from './endpoint-view.ts'
import { monitorText } from './monitor-text.ts'
import {
  connectionText,
  dumpText,
  watchesByPath,
  watchesBySession,
  watchSummary,
} from './session-texts.ts'
import { configurationText, directoriesText, environmentText, serverText } from './server-texts.ts'

/** All words that can be answered. ZooKeeper has two more, which set what its server traces. */
export const fourLetterWords = [
  'conf',
  'cons',
  'crst',
  'dirs',
  'dump',
  'envi',
  'hash',
  'isro',
  'mntr',
  'ruok',
  'srst',
  'srvr',
  'stat',
  'wchc',
  'wchp',
  'wchs',
] as const
export type FourLetterWord = (typeof fourLetterWords)[number]

/** Words of ZooKeeper that are recognized, but always refused. */
const maskWords = ['gtmk', 'stmk']

/**
 * A Conclave extension that gives the CLI the ensemble status, since the standard words must keep ZooKeeper's output.
 * It is enabled whenever `srvr` is.
 */
const ensembleWord = 'ensm'

/** The words that need no authentication. Their answers have figures, but no paths, sessions or addresses. */
const publicWords = ['isro', 'mntr', 'ruok', 'srvr', ensembleWord]

const notServing = 'This ZooKeeper instance is not currently serving requests\n'

/** Returns the word whose four bytes were read as an int; `undefined` if there is no such word. */
export function fourLetterWordOf(prefix: number): string | undefined {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(prefix)
  const word = bytes.toString('latin1')
  const isKnown =
    fourLetterWords.some((one) => one === word) || [...maskWords, ensembleWord].includes(word)
  return isKnown ? word : undefined
}

/** Returns the answer to a word, or a refusal if the word is not in `allowed` or requires authentication. */
export function answerWord(
  word: string,
  allowed: readonly string[],
  view: EndpointView,
  needsAuth: boolean,
): string | Promise<string> {
  if (needsAuth && !publicWords.includes(word)) {
    return `${word} is not executed because the client has not authenticated.\n`
  }
  if (word === ensembleWord && allowed.includes('srvr')) {
    return view.host.ensembleText?.(needsAuth) ?? ''
  }
  const known = fourLetterWords.find((one) => one === word)
  if (known === undefined || !allowed.includes(known)) {
    return `${word} is not executed because it is not in the whitelist.\n`
  }
  switch (known) {
    case 'ruok':
      return 'imok'
    case 'envi':
      return environmentText()
    case 'isro':
      if (view.mode === 'not-serving') return 'null'
      return view.mode === 'read-only' ? 'ro' : 'rw'
    default:
      return view.mode === 'not-serving' ? notServing : textOf(known, view)
  }
}

function textOf(
  word: Exclude<FourLetterWord, 'ruok' | 'envi' | 'isro'>,
  view: EndpointView,
): string | Promise<string> {
  switch (word) {
    case 'conf':
      return configurationText(view)
    case 'cons':
      return `${connectionText(view.connections, 'whole')}\n`
    case 'crst':
      for (const { statistics } of view.connections) statistics.reset()
      return 'Connection stats reset.\n'
    case 'dirs':
      return directoriesText(view)
    case 'dump':
      return dumpText(view)
    case 'hash':
      return `${view.host.replica.lastApplied.toString(16)}: ${view.host.replica.digest}\n`
    case 'mntr':
      return monitorText(view)
    case 'srst':
      view.statistics.reset()
      return 'Server stats reset.\n'
    case 'srvr':
      return serverText(view, '')
    case 'stat':
      return serverText(view, `Clients:\n${connectionText(view.connections, 'brief')}\n`)
    case 'wchc':
      return watchesBySession(view)
    case 'wchp':
      return watchesByPath(view)
    case 'wchs':
      return watchSummary(view)
  }
}
