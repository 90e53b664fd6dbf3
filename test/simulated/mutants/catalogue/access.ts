/** Mutants of the port that admits only authenticated clients, and of the ACL of recipes. */
import { failing, type Edit, type InTests, type Mutant } from '../mutant.ts'

const endpoint = 'packages/zookeeper/src/endpoint'
const digestMd5 = 'packages/zookeeper/src/sasl/digest-md5.ts'

const atPort = (test: string): InTests => failing('packages/conclave/test/required-auth', test)
const inSasl = (test: string): InTests => failing('packages/zookeeper/test/sasl', test)

function mutant(id: string, bug: string, edit: Edit, found: InTests): Mutant {
  return { id, bug, origin: '', expects: [], edits: [edit], found }
}

export const accessMutants: readonly Mutant[] = [
  mutant(
    'X210',
    'a client with TLS but without a certificate is admitted',
    {
      file: `${endpoint}/gate.ts`,
      from: "identity === null || !required.includes('x509')",
      to: "!required.includes('x509')",
    },
    atPort('admits a certificate, and creates no session'),
  ),
  mutant(
    'X211',
    'the password of a session is enough to take it from its peer',
    {
      file: `${endpoint}/endpoint.ts`,
      from: 'if (!this.#gate.needsAuth(connection)) {',
      to: 'if (record.id > 0) {',
    },
    atPort('moves a session only after SASL'),
  ),
  mutant(
    'X212',
    'read-only sessions need no authentication',
    {
      file: `${endpoint}/endpoint.ts`,
      from: 'if (this.#gate.needsAuth(connection)) {',
      to: 'if (!session.isReadOnly && this.#gate.needsAuth(connection)) {',
    },
    atPort('guards read-only mode too'),
  ),
  mutant(
    'X213',
    'a failed connection closes a session that another one has resumed',
    { file: `${endpoint}/client-session.ts`, from: '!this.#wasAttached && ', to: '' },
    atPort('keeps a session that its client has resumed'),
  ),
  mutant(
    'X214',
    'one address gets any number of sessions without authentication',
    { file: `${endpoint}/gate.ts`, from: 'count >= maxAddressUnauthenticatedSessions ||', to: '' },
    atPort('only so many sessions at a time'),
  ),
  mutant(
    'X215',
    'strangers get every enabled four-letter word',
    {
      file: `${endpoint}/endpoint.ts`,
      from: 'this.view(), needsAuth)',
      to: 'this.view(), false)',
    },
    atPort('answers strangers only the words that have figures'),
  ),
  mutant(
    'X216',
    'a recorded SASL response can be sent again',
    {
      file: digestMd5,
      from: '    const values = parseDirectives(token)\n',
      to: "    const values = parseDirectives(token)\n    nonce = values?.get('nonce') ?? ''\n",
    },
    inSasl('a response counts for one challenge'),
  ),
  mutant(
    'X217',
    'a transaction creates znodes without the default ACL',
    {
      file: 'packages/conclave/src/session/default-acl.ts',
      from: 'txn: () => transaction(session.txn())',
      to: 'txn: () => session.txn()',
    },
    failing('packages/conclave/test/credentials', 'chained creates keep the ACL'),
  ),
]
