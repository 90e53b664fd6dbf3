/**
 * All different states of a recording: each image once, with every moment at which it can occur.
 */
import { setupChapter } from './facts.ts'
import { expectationAfter, nothingTold, type Expectation } from './oracle.ts'
import { crashImages, type Model } from './models.ts'
import type { Content, Image, Operation, Recording } from './operations.ts'
import { isIn, type Sample } from './sample.ts'
import { keyOf, Volume } from './volume.ts'

/** A moment of a life at which a crash can leave the image, under this model. */
export interface Occasion {
  readonly model: Model
  /** The number of complete operations. */
  readonly moment: number
  readonly expected: Expectation
}

export interface State {
  readonly image: Image
  /** One for each model and each expectation. */
  readonly occasions: Occasion[]
}

export interface StatesOptions {
  readonly models: readonly Model[]
  /** The moments that are checked. Default: all. */
  readonly sample?: Sample
}

/** One image at one moment, under one model. */
export interface Visit extends Occasion {
  readonly key: string
  readonly image: Image
}

/**
 * Returns the images of all moments, in order. The same image can return with another expectation.
 */
export function* visitsOf(
  { operations }: Recording,
  { models, sample = { every: 1, first: 0 } }: StatesOptions,
): Generator<Visit> {
  const known = new Set<string>()
  const volumes = { journal: new Volume('journal'), posix: new Volume('directory') }
  let expected = nothingTold
  let facts = 0
  for (let moment = 0; moment <= operations.length; moment += 1) {
    const before = operations[moment - 1]
    if (before !== undefined) {
      volumes.journal.apply(before)
      volumes.posix.apply(before)
      if (before.type === 'fact') {
        expected = expectationAfter(expected, before.fact)
        facts += 1
      }
    }
    if (expected.chapter === setupChapter) continue
    if (!isIn(sample, moment) && !isTelling(before)) continue
    for (const model of models) {
      for (const made of crashImages(model, volumes, operations[moment])) {
        const image = withoutTalk(made)
        const key = keyOf(image)
        const occasion = `${key} ${model} ${String(facts)}`
        if (known.has(occasion)) continue
        known.add(occasion)
        yield { key, image, model, moment, expected }
      }
    }
  }
}

/** Returns the states of a recording. */
export function statesOf(recording: Recording, options: StatesOptions): readonly State[] {
  const found = new Map<string, State>()
  for (const { key, image, ...occasion } of visitsOf(recording, options)) {
    const state = found.get(key) ?? { image, occasions: [] }
    found.set(key, state)
    state.occasions.push(occasion)
  }
  return [...found.values()]
}

/**
 * Returns whether this is a fact other than a chapter. The moment after an acknowledgement is never
 * skipped.
 */
function isTelling(operation: Operation | undefined): boolean {
  return operation?.type === 'fact' && operation.fact.type !== 'chapter'
}

const nothing: Content = { id: 'nothing', changes: [] }

/** Returns the image without the content of files that only people read. */
function withoutTalk(image: Image): Image {
  return new Map(
    [...image].map(([path, content]) => {
      const isTalk = /\/(LOG|LOG\.old|holder)$/.test(path)
      return [path, isTalk && content !== null ? nothing : content]
    }),
  )
}
