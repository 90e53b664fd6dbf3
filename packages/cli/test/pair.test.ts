/** What `status` and `doctor` say about a pair, and about missing voters. */
import { expect, test } from 'vitest'
import { voterFindings } from '../src/commands/doctor/ensemble.ts'
import {
  factsJson,
  factsText,
  type EnsembleFacts,
} from '../src/commands/ensemble/ensemble-facts.ts'

const replica: EnsembleFacts = {
  id: 1,
  ready: true,
  members: [],
  configurationZxid: '1:1',
  ensembleId: 7,
  directoryId: 'a',
}

test('a healthy pair gets no warning', () => {
  const facts = { ...replica, failuresTolerated: 1, pair: { failure: undefined } }

  expect(factsText(facts)).toMatch(/failures tolerated +1\ncasting vote +available\n$/)
  expect(voterFindings(facts)).toEqual([])
})

test.each([
  {
    more: { pair: { failure: 'no answer' } },
    text: /casting vote is not available, .*: no answer/,
  },
  { more: { failoverFailure: 'no answer' }, text: /writes stop if a replica fails: no answer/ },
  { more: { missingVoters: [2] }, text: /voter 2 is missing: start it again/ },
  { more: { missingVoters: [2, 3] }, text: /voters 2, 3 are missing: start them again/ },
])('status and doctor warn of $more, and do not fail', ({ more, text }) => {
  const facts = { ...replica, ...more }

  expect(factsText(facts)).toMatch(text)
  expect(factsJson(facts)).toMatchObject(more)
  expect(voterFindings(facts)).toMatchObject([
    { ok: true, isWarning: true, remedy: expect.stringMatching(text) as string },
  ])
})
