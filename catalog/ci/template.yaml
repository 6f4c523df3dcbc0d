description: Continuous integration, which tests each push to a Git repository and publishes its image
parameters:
  - name: git
    description: The URL of the repository.
  - name: command
    description: The shell command that builds and tests a commit.
    default: make test
  - name: image
    description: The container image in which the command runs.
    default: gcc:14.2.0-bookworm
  - name: branches
    description: The branches to test, as patterns that are separated by spaces.
    default: "*"
  - name: publish
    description: The name, without a tag, of the image to build from the Dockerfile. If empty, none is built.
    default: ""
  - name: publishBranch
    description: The branch whose image is published.
    default: main
  - name: context
    description: The folder of the repository that has the Dockerfile.
    default: .
  - name: gitSecret
    description: For a private repository, a Secret with username and password, or with ssh-privatekey and known_hosts.
    references: Secret
    default: ""
  - name: intervalSeconds
    description: How often to look for new commits.
    type: integer
    default: 15
    minimum: 1
  - name: timeoutMinutes
    description: The time limit of the tests, and of the image's build.
    type: integer
    default: 60
    minimum: 1
  - name: memory
    description: The memory of the command.
    type: quantity
    default: 2Gi
    minimum: 64Mi
  - name: cpu
    description: The CPU request of the command.
    type: quantity
    default: 500m
    minimum: 10m
  - name: size
    description: The size of the cache. It can only grow.
    type: quantity
    default: 10Gi
    minimum: 64Mi
    keepsData: true
  - name: storageClass
    description: A class of ReadWriteMany volumes for the cache, such as shared. If empty, all tests run on one node.
    references: StorageClass
    default: ""
    immutable: true
  - name: alerts
    description: A Secret whose key url is the webhook that receives alerts.
    references: Secret
    default: alerts
checks:
  - rule: ${{ parameters.git.matches(r'^((https?|git)://[^@/\s]+/|ssh://([\w.-]+@)?[^@/\s]+/|\w[\w.-]*@[\w.-]+:)\S+$') }}
    message: git must be a URL such as https://git.example.com/team/shop.git; pass credentials with gitSecret
  - rule: ${{ parameters.publish.matches(r'^([a-z0-9]+([._/-][a-z0-9]+)*)?$') }}
    message: publish must be the name of an image without a tag, such as shop
notes: |
  Runs: gantry get workflows -n ${{ ns }} -l ci=${{ name }}
  Output: gantry logs workflow/NAME -n ${{ ns }}
