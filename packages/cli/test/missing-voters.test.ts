/** Which missing voters `conclave serve` logs, and how often. */
import { expect, test } from 'vitest'
import { MissingVoters } from '../src/missing-voters.ts'

const members = [1, 2].map((id) => ({ id, host: '10.0.0.1', port: id }))

test('a missing voter is reported once, and again when it is back', () => {
  const voters = new MissingVoters()
  const texts = [[2], [2], [2], [2], [], [], [2], []].map((silentVoters) =>
    voters
      .check({ silentVoters, members, refusals: [] })
      .map(([severity, text]) => `${severity} ${text}`),
  )

  const missing =
    'warning no link to voter 2 at 10.0.0.1:2: no connection succeeds; start it, or check its address, its log and the network'
  const back = 'info linked to voter 2 at 10.0.0.1:2'
  expect(texts).toEqual([[], [missing], [], [], [back], [], [], []])
})

test('a voter that is removed while it is missing is not reported as linked', () => {
  const voters = new MissingVoters()
  voters.check({ silentVoters: [2], members, refusals: [] })
  voters.check({ silentVoters: [2], members, refusals: [] })

  expect(voters.check({ silentVoters: [], members: members.slice(0, 1), refusals: [] })).toEqual([])
})

test('a voter whose link is refused is reported with that reason', () => {
  const voters = new MissingVoters()
  const reason =
    'peer 2 (10.0.0.1:2) has another secret than we do; give every peer the same `secret`'
  const status = {
    silentVoters: [2],
    members,
    refusals: ['peer 1 (a:1) is not listed', reason],
    refusedPeers: [1, 2],
  }
  voters.check(status)

  expect(voters.check(status)).toEqual([['warning', `no link to voter 2 at 10.0.0.1:2: ${reason}`]])
})
