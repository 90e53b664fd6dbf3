/** The head with which an operator goes back in time, or starts afresh. */
import type { EnsembleId } from '../../../ids.ts'
import type { Chain, Head } from '../../../step/archive.ts'
import { joinLineages, profileOf } from './own-data.ts'
import { epochsSkippedAfterCrash } from '../support/timing.ts'

/**
 * Returns a head that makes `chain` the newest data. Its owner is `operatorId`, a random id that no ensemble has. So a
 * running ensemble stops serving at its next renewal, and a head that was open is only claimed after the hold.
 */
export function rewoundHead(head: Head, chain: Chain, operatorId: EnsembleId): Head {
  // Topics recognize lost messages by a jump of the epoch.
  const epoch = head.epoch + epochsSkippedAfterCrash
  const profile = profileOf(head)
  return {
    ...head,
    generation: head.generation + 1,
    counter: head.counter + 1,
    lineage: joinLineages(head.lineage, [operatorId]),
    epoch,
    // The chain may lack locks that are held, so a claimant outwaits them.
    profile: profile && { ...profile, epoch, savedUpToMs: 0, holdMs: undefined },
    claimant: 0,
    isClosed: head.isClosed && head.claimant === 0,
    chain,
    // The operator has chosen the data, so none is missing.
    movedTo: undefined,
    copiedFrom: undefined,
  }
}
