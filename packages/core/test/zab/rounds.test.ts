/** Quorum rounds prove that a leader still led at some moment after a request. */
import { describe, expect, test } from 'vitest'
import { MajorityQuorum } from '../../src/ensemble/quorum.ts'
import { Rounds } from '../../src/zab/rounds.ts'

const quorum = new MajorityQuorum([1, 2, 3, 4, 5])

describe('a round', () => {
  test('C7: is confirmed when a quorum, including the leader, has answered it', () => {
    const rounds = new Rounds()
    const round = rounds.begin(1)

    rounds.onConfirmation(2, round)
    expect(rounds.confirmed(quorum)).toBe(0)

    rounds.onConfirmation(3, round)
    expect(rounds.confirmed(quorum)).toBe(round)
  })

  test('an answer to a later round also confirms all earlier ones', () => {
    const rounds = new Rounds()
    rounds.begin(1)
    rounds.begin(1)
    const last = rounds.begin(1)

    rounds.onConfirmation(2, 2)
    rounds.onConfirmation(3, last)

    expect(rounds.confirmed(quorum)).toBe(2)
  })

  test('a late answer to an earlier round changes nothing', () => {
    const rounds = new Rounds()
    rounds.begin(1)
    const last = rounds.begin(1)
    rounds.onConfirmation(2, last)
    rounds.onConfirmation(3, last)

    rounds.onConfirmation(3, 1)

    expect(rounds.confirmed(quorum)).toBe(last)
  })

  test('C8: an answer to a round that has not begun is ignored', () => {
    const rounds = new Rounds()
    rounds.begin(1)

    rounds.onConfirmation(2, 7)
    rounds.onConfirmation(3, 7)

    expect(rounds.confirmed(quorum)).toBe(0)
  })

  test('Z19: the confirmations of a peer are forgotten with its link', () => {
    const rounds = new Rounds()
    rounds.begin(1)
    rounds.onConfirmation(2, 1)

    rounds.forget(2)
    rounds.onConfirmation(3, 1)

    expect(rounds.confirmed(quorum)).toBe(0)
  })
})

describe('a requested round', () => {
  test('C7: begins after the request', () => {
    const rounds = new Rounds()
    rounds.begin(1)

    expect(rounds.request()).toBe(2)
    expect(rounds.isDue(1)).toBe(true)
    expect(rounds.begin(1)).toBe(2)
  })

  test('is shared by all requests, and waits until the running round is confirmed', () => {
    const rounds = new Rounds()
    rounds.request()
    rounds.begin(1)

    rounds.request()
    rounds.request()

    expect(rounds.isDue(0)).toBe(false)
    expect(rounds.isDue(1)).toBe(true)
    rounds.begin(1)
    expect(rounds.isDue(2)).toBe(false)
  })

  test('no round is due without a request', () => {
    expect(new Rounds().isDue(0)).toBe(false)
  })
})
