/** A thread that loads an SDK, and leaves a rejection of it and then one of its own unhandled. */
import type * as Sdk from 'google-auth-library'
import { loadSdk } from '../../../src/archive/sdk/load-sdk.ts'

const { OAuth2Client } = loadSdk('google-auth-library', 'this test') as typeof Sdk
// Without credentials, this rejects before any request.
void new OAuth2Client().getAccessToken()
await new Promise(setImmediate)
void Promise.reject(new Error('a bug of its own'))
