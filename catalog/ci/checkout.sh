. /scripts/tools.sh
git init --quiet source
cd source
git remote add origin "$REPOSITORY"
git fetch --quiet --depth=1 -- origin "$CI_COMMIT"
git checkout --quiet FETCH_HEAD
git submodule --quiet update --init --recursive --depth=1
git log -1 --format='%h %s'
