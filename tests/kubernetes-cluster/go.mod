module chorad.tests/kubernetes-cluster

go 1.26.0
