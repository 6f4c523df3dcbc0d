# Starts a workflow for each branch whose newest commit has none. The workflows are the only record of what has run, so
# those of the newest commits stay, and the others expire a week after their end.
. /scripts/tools.sh
cd /tmp

git ls-remote --heads -- "$REPOSITORY" $(printf 'refs/heads/%s ' $BRANCHES) >heads
[ -s heads ] || { echo "no branch of the repository matches \"$BRANCHES\"" >&2 && exit 1; }
! cmp -s heads started || exit 0

owner=$(gantry get "workflowtemplate/$NAME" -o 'jsonpath={.metadata.uid}')
gantry get workflows -l "ci=$NAME" \
  -o 'jsonpath={range .items[*]}{.metadata.name} {.spec.ttlSecondsAfterFinished}{"\n"}{end}' >runs
: >current
: >new.yaml
while read -r commit ref; do
  branch=${ref#refs/heads/}
  run=$NAME-$(echo "$commit" | cut -c1-12)-$(echo "$branch" | sha256sum | cut -c1-6)
  echo "$run" >>current
  ! grep -q "^$run " runs || continue
  [ "$branch" = "$PUBLISH_BRANCH" ] && publish=true || publish=false
  cat >>new.yaml <<YAML
---
apiVersion: gantry.dev/v1
kind: Workflow
metadata:
  name: $run
  labels: {ci: "$NAME"}
  ownerReferences: [{apiVersion: gantry.dev/v1, kind: WorkflowTemplate, name: "$NAME", uid: "$owner"}]
spec:
  template: "$NAME"
  arguments: {branch: '$(echo "$branch" | sed "s/'/''/g")', commit: "$commit", publish: $publish}
YAML
done <heads
[ ! -s new.yaml ] || gantry create -f new.yaml

replaced=$(sed -n 's/ $//p' runs | grep -vxFf current || true)
[ -z "$replaced" ] || gantry patch workflows $replaced -p '{"spec": {"ttlSecondsAfterFinished": 604800}}'
mv heads started
