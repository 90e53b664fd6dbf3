# Untried: this file has never run on GitHub. docs/internals/releasing.md has the setup.
name: Release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+']

permissions:
  contents: read

jobs:
  pack:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          package-manager-cache: false
      - name: Compare the tag with the version and the changelog
        run: |
          version=$(node -p "require('./package.json').version")
          if [[ $GITHUB_REF_NAME != "v$version" ]]; then
            echo "::error::the tag is $GITHUB_REF_NAME, but package.json has $version: tag the commit that sets the version"
            exit 1
          fi
          heading=$(grep --max-count=1 '^## ' CHANGELOG.md)
          if [[ $heading != "## $version" ]]; then
            echo "::error::the changelog begins with '$heading': rename that section to $version, and tag that commit"
            exit 1
          fi
      # The clone stays private, so that nobody publishes by hand. Provenance needs the repository that builds the package.
      - name: Pack
        run: |
          npm pkg delete private
          npm pkg set repository.type=git "repository.url=git+$GITHUB_SERVER_URL/$GITHUB_REPOSITORY.git"
          npm pack --quiet
          npm publish ./conclave-*.tgz --dry-run --access public
      - uses: actions/upload-artifact@v4
        with:
          name: tarball
          path: conclave-*.tgz
          if-no-files-found: error

  check:
    needs: pack
    uses: ./.github/workflows/ci.yml

  # The only job with credentials. It runs no code of the repository or of its dependencies.
  publish:
    needs: [pack, check]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    environment: npm
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@v5
        with:
          node-version: 26
          package-manager-cache: false
      - uses: actions/download-artifact@v5
        with:
          name: tarball
      - name: Publish
        env:
          NPM_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          registry=$(npm config get registry)
          echo "${registry#https:}:_authToken=\${NPM_TOKEN}" > .npmrc
          npm publish ./conclave-*.tgz --provenance --access public
