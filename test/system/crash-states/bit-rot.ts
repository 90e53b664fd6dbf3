/**
 * Disks that return wrong data: flips every byte of a small store in turn, cuts every file at every
 * length, and replaces blocks and segments by others or by older ones. The store must have exactly
 * the acknowledged data, or report corruption, or refuse to open.
 *
 * Two changes cannot be detected. If the last segment ends early, at the end of an append, and the
 * snapshot needs nothing after that, then the log has an earlier content. If a purged segment is
 * there again, the log starts where it started before. Neither may lead to any other content.
 */
import type { Found } from './facts.ts'
import { checkRecovered, expectationAfter, nothingTold, type Expectation } from './oracle.ts'
import { crashImages } from './models.ts'
import { bytesOfContent, type Content, type Image, type Recording } from './operations.ts'
import { peerPath } from './record.ts'
import type { Readers } from './readers.ts'
import type { Sample } from './sample.ts'
import { Volume } from './volume.ts'

export interface RotReport {
  readonly name: string
  readonly count: number
  /**
   * How many of the changed stores were right, reported corruption, refused to open, or had an earlier
   * content.
   */
  readonly outcomes: ReadonlyMap<Outcome, number>
  readonly wrong: readonly string[]
}

type Outcome = 'right' | 'damaged' | 'refused' | 'earlier'

interface Rotten {
  readonly what: string
  readonly image: Image
  /** Whether the log may have an earlier content. */
  readonly isCut: boolean
}

/**
 * Returns the disk at the end of each process that closed its store, and what must be on the last
 * one.
 */
function endsOf({ operations }: Recording): { images: Image[]; expected: Expectation } {
  const volume = new Volume('directory')
  const volumes = { journal: volume, posix: volume }
  let expected = nothingTold
  const images: Image[] = []
  for (const operation of operations) {
    volume.apply(operation)
    if (operation.type !== 'fact') continue
    expected = expectationAfter(expected, operation.fact)
    if (operation.fact.type !== 'closed') continue
    const [image] = crashImages('killed', volumes, undefined)
    if (image !== undefined) images.push(image)
  }
  return { images, expected }
}

/** Returns the files that a restart reads. */
function filesOf(image: Image): [path: string, bytes: Buffer][] {
  return [...image].flatMap(([path, content]) => {
    const isRead = content !== null && !/\/(LOG|LOG\.old|LOCK)$/.test(path)
    const bytes = isRead ? bytesOfContent(content) : Buffer.alloc(0)
    return bytes.length > 0 ? [[path, bytes] as [string, Buffer]] : []
  })
}

function replaced(image: Image, path: string, bytes: Buffer): Image {
  const content: Content = { id: 'rotten', changes: [{ index: 0, bytes, position: 0 }] }
  return new Map([...image, [path, content]])
}

/** Flips one bit of each byte, in turn; in every seventh byte also all bits at once. */
function* flips(image: Image, { every, first }: Sample): Generator<Rotten> {
  for (const [path, bytes] of filesOf(image)) {
    for (let at = first; at < bytes.length; at += every) {
      const patterns = at % 7 === 0 ? [1 << (at % 8), 0xff] : [1 << (at % 8)]
      for (const pattern of patterns) {
        const rotten = Buffer.from(bytes)
        rotten[at] = (rotten[at] ?? 0) ^ pattern
        const what = `${path}, byte ${String(at)} ^ ${String(pattern)}`
        yield { what, image: replaced(image, path, rotten), isCut: false }
      }
    }
  }
}

function* cuts(image: Image, { every, first }: Sample): Generator<Rotten> {
  for (const [path, bytes] of filesOf(image)) {
    for (let length = first; length < bytes.length; length += every) {
      const what = `${path}, cut to ${String(length)}`
      const isCut = path === lastSegmentOf(image)
      yield { what, image: replaced(image, path, bytes.subarray(0, length)), isCut }
    }
  }
}

/** Returns the only file whose end may be missing without notice. */
function lastSegmentOf(image: Image): string | undefined {
  return [...image.keys()].filter(isSegment).sort().at(-1)
}

function isSegment(path: string): boolean {
  return /\/log\/\d+\.log$/.test(path)
}

const blockBytes = 128
/** A mark is an envelope without a body. */
const markBytes = 36

/** Misdirected writes: copies blocks within a file, and replaces files by others of their kind. */
function* misdirections(image: Image): Generator<Rotten> {
  const files = filesOf(image)
  for (const [path, bytes] of files) {
    for (let to = 0; to + blockBytes <= bytes.length; to += blockBytes) {
      for (let from = 0; from + blockBytes <= bytes.length; from += blockBytes) {
        if (from === to) continue
        const rotten = Buffer.from(bytes)
        bytes.copy(rotten, to, from, from + blockBytes)
        const what = `${path}, block at ${String(from)} also at ${String(to)}`
        // A block that replaces the mark may also have removed the last append.
        const isCut = path === lastSegmentOf(image) && to + blockBytes > bytes.length - markBytes
        yield { what, image: replaced(image, path, rotten), isCut }
      }
    }
  }
  for (const [path] of files) {
    for (const [other, bytes] of files) {
      if (path === other || kindOf(path) !== kindOf(other)) continue
      const what = `${other} in the place of ${path}`
      yield { what, image: replaced(image, path, bytes), isCut: path === lastSegmentOf(image) }
    }
  }
}

function kindOf(path: string): string {
  return path.slice(path.lastIndexOf('/')).replaceAll(/\d/g, '')
}

/** Replaces files by their content at an earlier end, and puts removed files back. */
function* stale(images: readonly Image[]): Generator<Rotten> {
  const image = images.at(-1) ?? new Map<string, Content>()
  for (const [age, earlier] of images.slice(0, -1).entries()) {
    for (const [path, content] of earlier) {
      const now = image.get(path)
      const isElsewhere = !image.has(path.slice(0, path.lastIndexOf('/')))
      if (content === null || isElsewhere || now?.id === content.id) continue
      const what = `${path} as at the end of process ${String(age)}`
      // With a purged segment back, the log may start where it started before.
      const isCut = path === lastSegmentOf(image) || (now === undefined && isSegment(path))
      yield { what, image: new Map([...image, [path, content]]), isCut }
    }
  }
}

/** Opens every changed version of a recorded store. Changes and cuts only the bytes of the sample. */
export async function* rot(
  recording: Recording,
  readers: Readers,
  sample: Sample,
): AsyncGenerator<RotReport> {
  const { images, expected } = endsOf(recording)
  const image = images.at(-1) ?? new Map<string, Content>()
  yield await check('flipped bytes', flips(image, sample), expected, readers)
  yield await check('cut files', cuts(image, sample), expected, readers)
  yield await check('misplaced blocks and files', misdirections(image), expected, readers)
  yield await check('older files', stale(images), expected, readers)
}

function outcomeOf(found: Found, isRight: boolean): Outcome {
  if (isRight) return 'right'
  if (found.type !== 'opened') return 'refused'
  return found.log.damaged === null ? 'earlier' : 'damaged'
}

async function check(
  name: string,
  rottens: Iterable<Rotten>,
  expected: Expectation,
  readers: Readers,
): Promise<RotReport> {
  const outcomes = new Map<Outcome, number>()
  const wrong: string[] = []
  const checkOne = async ({ what, image, isCut }: Rotten): Promise<void> => {
    const found = await readers.read(image, peerPath)
    const reason = checkRecovered(expected, found, { orCorruption: true, orEarlier: isCut })
    const outcome = outcomeOf(found, checkRecovered(expected, found) === null)
    // The store may refuse a corrupt conclave.json: people can read and repair this file.
    const isRefused = outcome === 'refused' && what.includes('conclave.json')
    if (reason !== null && !isRefused) wrong.push(`${what}: ${reason}`)
    else outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1)
  }
  const all = [...rottens]
  await Promise.all(all.map(checkOne))
  return { name, count: all.length, outcomes, wrong }
}
